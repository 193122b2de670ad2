// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/text.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/host_verdict.hpp>
#include <promtact/gates/network_summary.hpp>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace verdict_rules {
namespace {

using Kind = GateRole::Kind;
using Part = GateRole::Part;

Assessment assess(const Finding& finding) {
    return {answer_of(finding.rows), finding.reason};
}

// The worst answer, with the reasons of all that give it.
Assessment worst_of(std::span<const Assessment> all) {
    PROMTACT_ASSERT(!all.empty());
    const Fitness worst = std::ranges::max(all, {}, &Assessment::answer).answer;
    std::vector<std::string_view> reasons;
    for (const Assessment& one : all) {
        if (one.answer == worst && std::ranges::count(reasons, one.reason) == 0)
            reasons.push_back(one.reason);
    }
    return {worst, strings::joined(reasons, "; ")};
}

void take_disk_metrics(const GateRecord& writes, HostVerdict& verdict) {
    const DiskMeasurement disk = read_disk_measurement(writes.measurements, writes.samples);
    if (disk.overwrites.latency.count() == 0) return;
    verdict.disk_measured_at = writes.run.started_at;
    MetricValues& metrics = verdict.metrics;
    metrics["overwrite_p50_ns"] = disk.overwrites.latency.p50();
    metrics["overwrite_p99_ns"] = disk.overwrites.latency.p99();
    metrics["slowest_write_ns"] = disk.slowest_ns;
    if (disk.appends.latency.count() > 0) {
        metrics["append_p50_ns"] = disk.appends.latency.p50();
        metrics["append_p99_ns"] = disk.appends.latency.p99();
    }
    if (const auto* rate = measured_as<Scalar>(writes.measurements, "throughput"))
        metrics["writes_per_second"] = rate->value;
}

void add_rows(const HostFindings& findings, HostVerdict& verdict) {
    std::size_t passed = 0;
    for (const Finding& finding : findings.all) {
        const std::size_t warnings = verdict.warnings.size();
        for (const Check& row : finding.rows) {
            const bool plain = finding.role.part == Part::host && row.id == finding.gate;
            if (plain && row.result == CheckResult::pass) {
                ++passed;
            } else {
                verdict.add(row);
            }
        }
        if (finding.role.part == Part::network) verdict.warnings.resize(warnings); // in `paths`
    }
    if (passed == 0) return;
    verdict.add(
        {other_gates_row, "Other gates", grouped(passed) + " passed", "none fails",
         CheckResult::pass});
}

} // namespace
} // namespace verdict_rules

HostVerdict verdict_of_findings(const HostFindings& findings, const RunOutcome& outcome) {
    namespace rules = verdict_rules;
    const StorageFacts& storage = outcome.facts.storage;
    HostVerdict verdict{
        .kernel = outcome.facts.kernel.release,
        .filesystem = storage.filesystem,
        .device = disk_name(storage),
        .write_cache = storage.write_cache,
        .disk = assess_disk(findings),
        .paths = findings.paths,
        .diagnoses = findings.diagnoses,
        .profile = outcome.profile,
        .waived = findings.waived};
    for (const Finding& finding : findings.all) {
        if (!finding.record && finding.role.kind != rules::Kind::load) continue;
        if (finding.record && finding.record->load) verdict.load = finding.record->load;
        const Assessment answer = rules::assess(finding);
        const bool in_disk =
            finding.role.presence == GateRole::Presence::required && !finding.by_the_host;
        if (finding.role.kind == rules::Kind::latency)
            rules::take_disk_metrics(*finding.record, verdict);
        if (finding.role.part == rules::Part::network) {
            verdict.network = answer;
        } else if (answer.answer != Fitness::yes && !in_disk) {
            verdict.failed_gates.push_back({finding.gate, answer});
        }
    }
    rules::add_rows(findings, verdict);
    if (const auto& snapshots = findings.of(rules::Kind::snapshot).record) {
        const std::uint64_t bytes = recorded_scalar(*snapshots, safe_size_measurement);
        if (bytes < outcome.profile.snapshot_bytes) verdict.safe_snapshot_bytes = bytes;
    }
    if (findings.disturbed) {
        verdict.advice =
            "another program's load disturbed the run, so repeat it when the host is idle";
        if (!outcome.settings.command.empty()) verdict.advice += ": " + outcome.settings.command;
    }
    PROMTACT_ASSERT(verdict.overall().answer == answer_of(verdict.checks));
    return verdict;
}

Assessment assess_disk(const HostFindings& findings) {
    std::vector<Assessment> each;
    bool at_fault = false;
    for (const Finding& finding : findings.all) {
        if (finding.role.part != GateRole::Part::disk ||
            finding.role.kind == GateRole::Kind::power_cut)
            continue;
        each.push_back(verdict_rules::assess(finding));
        at_fault = at_fault || (each.back().answer == Fitness::no && !finding.by_the_host);
    }
    Assessment disk = verdict_rules::worst_of(each);
    if (disk.answer == Fitness::no && !at_fault) {
        return {
            Fitness::unknown,
            "the disk cannot be judged until the cause is removed: " + disk.reason};
    }
    if (disk.answer != Fitness::yes) return disk;
    disk.reason = findings.of(GateRole::Kind::latency).reason;
    const auto& snapshots = findings.of(GateRole::Kind::snapshot).record;
    if (snapshots && is_estimate(*snapshots))
        disk.reason += "; the snapshot check used a harmless load";
    return disk;
}

std::string_view to_string(Fitness fitness) noexcept {
    return fitness_names[static_cast<std::size_t>(fitness)];
}

std::string answer_text(Fitness fitness) {
    if (fitness == Fitness::yes) return "qualified";
    return fitness == Fitness::no ? "NOT qualified" : "undecided";
}

std::string disk_name(const StorageFacts& storage) {
    return storage.device + (storage.model == "unknown" ? "" : ", " + storage.model);
}

Assessment assess_paths(std::span<const PathVerdict> paths) {
    std::vector<Assessment> each;
    std::string warnings;
    for (const PathVerdict& path : paths) {
        each.push_back({path.fitness.answer, path.address + ": " + path.fitness.reason});
        for (const std::string& warning : path.warnings)
            warnings += "; warning for " + path.address + ": " + warning;
    }
    Assessment worst = verdict_rules::worst_of(each);
    if (worst.answer == Fitness::yes) {
        worst.reason =
            grouped(paths.size()) + (paths.size() == 1 ? " path" : " paths") + " passed" + warnings;
    }
    return worst;
}

Assessment HostVerdict::overall() const {
    std::vector<Assessment> parts{disk};
    if (disk.answer == Fitness::untested)
        parts.front() = {Fitness::unknown, "the disk was not tested"};
    const auto cut = std::ranges::find(checks, gate_for(GateRole::Kind::power_cut), &Check::id);
    if (cut != checks.end() && cut->result == CheckResult::not_run)
        parts.push_back({Fitness::yes, "power-loss safety is untested"});
    if (network.answer == Fitness::untested) {
        parts.push_back({Fitness::yes, "the network was not tested"});
    } else {
        parts.push_back({network.answer, "network: " + network.reason});
    }
    for (const FailedGate& gate : failed_gates) {
        const Fitness answer = std::max(gate.fitness.answer, Fitness::unknown);
        if (is_disk_gate(gate.id) && disk.answer >= answer) continue; // the disk's reason
        parts.push_back({answer, gate.fitness.reason});
    }
    Assessment worst = verdict_rules::worst_of(parts);
    PROMTACT_ASSERT(worst.answer != Fitness::untested);
    if (const std::string partly = partial_text(); !partly.empty()) {
        worst.reason = "it is " + partly;
    } else if (!waived.empty()) {
        worst.reason += "; " + waived_text();
    }
    if (load && worst.answer == Fitness::yes)
        worst.reason = "it " + load->text() + "; " + worst.reason;
    if (profile != Profile{}) worst.reason += "; judged for " + profile.text();
    const auto explained = std::ranges::find_if(checks, [&](const Check& row) {
        return row.result >= CheckResult::unknown && diagnosis_of(row) != nullptr;
    });
    if (explained != checks.end() && diagnoses.front().cause != Cause::volume)
        worst.reason += "; diagnosis: " + diagnoses.front().summary;
    if (worst.answer != Fitness::yes) {
        if (!advice.empty()) worst.reason += "; " + advice;
        return worst;
    }
    for (const std::string& warning : warnings)
        worst.reason += "; warning: " + warning;
    if (const std::string skipped = not_run_text(); !skipped.empty())
        worst.reason += "; " + skipped;
    return worst;
}

std::string HostVerdict::headline() const {
    if (const std::string partly = partial_text(); !partly.empty()) return "This host is " + partly;
    const Assessment all = overall();
    return "This host is " + answer_text(all.answer) + ": " + all.reason;
}

} // namespace promtact::gates
