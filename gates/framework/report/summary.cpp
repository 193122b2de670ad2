// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/report_words.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "verdict/findings_internal.hpp"

namespace promtact::gates {
namespace {

std::string device_text(const BlockDeviceFacts& device) {
    std::string text = device.name;
    if (!device.model.empty()) text += ", " + device.model;
    if (!device.write_cache.empty()) text += ", " + device.write_cache + " cache";
    if (device.name.starts_with("loop")) text += " (flushes are not counted below a loop device)";
    return text;
}

std::string finding_text(const DiskFinding& finding) {
    const std::optional<bool>& yes = finding.suitable;
    return (!yes   ? "unknown"
            : *yes ? "suitable"
                   : "NOT suitable") +
           (finding.reason.empty() ? "" : ": " + finding.reason);
}

void take_result(const GateRecord& record, StorageSummary& summary) {
    const DiskFinding finding = latency_finding(record, summary.profile);
    summary.suitable = finding.suitable;
    summary.reason = finding.reason;
    summary.disk = read_disk_measurement(record.measurements, record.samples);
    summary.latency = summary.disk.overwrites.latency;
    summary.cpu_wait = summary.disk.overwrites.cpu_wait;
    summary.speed = judge_disk(summary.disk, latency_limit(summary.profile));
    summary.io_path = parameter_of(record, "io_path");
    summary.flushes = parameter_of(record, "flushes");
    if (const auto* rate = measured_as<Scalar>(record.measurements, "throughput"))
        summary.writes_per_second = rate->value;
}

// The disk's answer overrides what this run measured, unless only the WAL stands in its way.
void take_findings(const HostFindings& findings, const Assessment& disk, StorageSummary& summary) {
    using Kind = GateRole::Kind;
    const auto overriding = std::ranges::find_if(findings.all, [&](const Finding& one) {
        if (one.role.part != GateRole::Part::disk || one.role.kind == Kind::log) return false;
        return one.worst() >= (summary.suitable == true ? CheckResult::unknown : CheckResult::fail);
    });
    const bool own = overriding != findings.all.end();
    const bool excused = summary.suitable == false && disk.answer != Fitness::no;
    if (!own && !excused &&
        (disk.answer != Fitness::no || findings.of(Kind::log).worst() == CheckResult::fail))
        return;
    summary.suitable = disk.answer == Fitness::yes;
    if (disk.answer == Fitness::unknown) summary.suitable.reset();
    summary.reason = disk.reason;
    summary.reason_in_checklist = !own || overriding->role.kind == Kind::snapshot ||
                                  overriding->by_the_host ||
                                  overriding->reason == summary.speed.both.reason;
    if (disk.answer != Fitness::unknown) return;
    for (DiskFinding* speed :
         {&summary.speed.overwrites, &summary.speed.appends, &summary.speed.both})
        if (speed->suitable == false) speed->suitable.reset();
}

void take_power_cut(const std::optional<GateRecord>& pull, StorageSummary& summary) {
    summary.power_loss = "safety is untested: no plug-pull test has passed for this disk";
    if (!pull) return;
    const std::string test = "the plug-pull test of " + pull->run.started_at.substr(0, 10);
    summary.power_loss_safe = pull->verdict == Verdict::pass;
    summary.power_loss =
        *summary.power_loss_safe ? "passed " + test + ": " + pull->summary : "FAILED " + test;
}

std::string distribution_text(const Histogram& latency) {
    return measurement_text({.unit = "ns", .value = latency});
}

std::string trend_text(const PatternLatency& pattern) {
    return duration_text(pattern.first_median()) + " to " + duration_text(pattern.last_median());
}

void add_timed_lines(
    const DiskMeasurement& disk, const Profile& profile, std::vector<NamedFact>& rows) {
    std::string trend = "p50 of overwrites " + trend_text(disk.overwrites);
    if (disk.appends.latency.count() > 0) {
        rows.push_back(
            {"append latency", distribution_text(disk.appends.latency) +
                                   " (buffered, with fdatasync, " +
                                   grouped(disk.appends.latency.count()) + " samples)"});
        trend += ", of appends " + trend_text(disk.appends);
    }
    rows.push_back(
        {"slowest write", duration_text(disk.slowest_ns) + " in " +
                              duration_text(disk.duration_ns) + " (a stall is " +
                              duration_text(profile.stall_ns()) + " or more)"});
    rows.push_back({"trend", trend + " (start to end)"});
}

} // namespace

std::vector<NamedFact> StorageSummary::lines() const {
    std::vector<NamedFact> rows{{"tested", target}, {"filesystem", filesystem}, {"device", device}};
    if (latency.count() > 0) {
        rows.push_back({"I/O path", io_path});
        rows.push_back({"flushes", flushes});
        rows.push_back(
            {"synced writes", grouped(writes_per_second) + "/s (4 KiB, one at a time, " +
                                  grouped(latency.count()) + " samples)"});
        if (disk.dsync_p50_ns > 0) {
            rows.push_back(
                {"with O_DSYNC", grouped(disk.dsync_per_second) + "/s, p50 " +
                                     duration_text(disk.dsync_p50_ns) +
                                     " (the same writes by one pwrite each)"});
        }
        rows.push_back({"latency", distribution_text(latency) + " (overwrites)"});
    }
    if (disk.duration_ns > 0) add_timed_lines(disk, profile, rows);
    if (cpu_wait) {
        rows.push_back(
            {"CPU wait", "p99 " + duration_text(cpu_wait->p99_ns) + "; latency without it: p99 " +
                             duration_text(cpu_wait->p99_without_ns)});
    }
    if (disk.appends.latency.count() > 0) {
        const auto speed_text = [](const DiskFinding& finding, const std::string& user) {
            const std::optional<bool>& yes = finding.suitable;
            return (!yes ? "undecided" : *yes ? "fast enough" : "TOO SLOW") + (" for " + user);
        };
        rows.push_back(
            {"overwrites",
             speed_text(speed.overwrites, profile.name == "etcd" ? "promtactd" : profile.name)});
        rows.push_back({"appends", speed_text(speed.appends, profile.name)});
    }
    if (!power_loss.empty()) rows.push_back({"power loss", power_loss});
    // The checklist and the verdict already give the reasons that concern speed.
    const bool said = reason_in_checklist || (qualification && reason == speed.both.reason);
    rows.push_back({"consensus log", finding_text({suitable, said ? "" : reason})});
    return rows;
}

std::vector<StorageSummary> summarize_storage(const RunOutcome& outcome) {
    const StorageStack& stack = outcome.storage;
    std::vector<StorageSummary> all{
        {.target = outcome.directory.string(),
         .filesystem = stack.mount.filesystem,
         .device = stack.device ? device_text(*stack.device) : "none visible",
         .reason = gate_for(GateRole::Kind::latency) + " was not run this time",
         .profile = outcome.profile}};
    const HostFindings findings = collect_findings(outcome);
    if (const auto& writes = findings.of(GateRole::Kind::latency).record)
        take_result(*writes, all.front());
    for (const GateRecord& record : outcome.records) {
        if (role_of(record.id).kind == GateRole::Kind::device_latency &&
            parameter_of(record, "target") == "block device") {
            const std::string name = parameter_of(record, "device");
            all.push_back(
                {.target = "/dev/" + name,
                 .filesystem = "none",
                 .device = name,
                 .profile = outcome.profile});
            all.back().power_loss = "safety is untested: the plug-pull test needs a filesystem";
            take_result(record, all.back());
        }
    }
    const Assessment& disk = outcome.verdict.disk;
    take_findings(findings, disk, all.front());
    const auto& own_cut = findings.of(GateRole::Kind::power_cut).record;
    take_power_cut(own_cut ? own_cut : outcome.power_cut, all.front());
    all.front().qualification = {
        disk.answer == Fitness::yes, disk.reason, outcome.verdict.source,
        disk.answer == Fitness::unknown};
    return all;
}

// The stored verdict of an inconclusive measurement is `unsupported`.
std::string upper_case(std::string text) {
    for (char& c : text)
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    return text;
}

std::string result_line(const GateRecord& record, std::size_t id_width) {
    std::string line = format_text(
        "{:<{}}  {:<{}}", upper_case(verdict_word(record)), verdict_width, record.id,
        std::max<std::size_t>(1, id_width));
    // A summary that is the reason comes on the next line anyway; what never ran took no time.
    const bool said = record.summary.empty() || record.summary == record.reason;
    if (!said) line += "  " + record.summary;
    std::vector<std::string> failed;
    for (const Check& check : record.checks)
        if (check.result == CheckResult::fail) failed.push_back(check.title);
    if (!said && !failed.empty()) line += "; failed: " + strings::joined(failed);
    if (record.control.has_value()) line += "  (" + duration_text(record.run.duration_ns) + ")";
    line.erase(line.find_last_not_of(' ') + 1);
    return line;
}

std::string verdict_word(const GateRecord& record) {
    if (is_grey(record.verdict) && record.reason.starts_with("inconclusive")) return "inconclusive";
    return std::string(to_string(record.verdict));
}

std::string check_text(const Check& check) {
    const char* kind = check.result == CheckResult::fail      ? "failed check: "
                       : check.result == CheckResult::warning ? "warning: "
                                                              : "undecided check: ";
    return kind + check.title + (check.value.empty() ? "" : ": " + check.value) +
           (check.limit.empty() ? "" : " (limit: " + check.limit + ")");
}

std::string remedy_beyond(const Diagnosis* diagnosis, std::string remedy) {
    if (diagnosis != nullptr && !diagnosis->remedy.empty())
        remedy.erase(0, remedy.find_first_not_of("; ", diagnosis->remedy.size()));
    return remedy;
}

bool remedy_is_in_checklist(const GateRecord& record) {
    return record.verdict == Verdict::fail && (is_disk_gate(record.id) || !record.checks.empty());
}

} // namespace promtact::gates
