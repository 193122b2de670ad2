// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rows of a host's verdict. The worst of them has the verdict's own answer.
#include <algorithm>

#include <promtact/base/clock.hpp>
#include <promtact/base/counted.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/checklist.hpp>
#include <promtact/gates/format.hpp>

#include "disk_decision_internal.hpp"

namespace promtact::gates {
namespace checklist {
namespace {

constexpr std::int64_t day_s = std::int64_t{24} * 60 * 60;
constexpr std::uint64_t fresh_days_max = 30;
constexpr const char* run_host_gates = "run promtact gates --host-only on this directory";

CheckResult result_of(Verdict verdict) {
    if (verdict == Verdict::pass) return CheckResult::pass;
    if (verdict == Verdict::fail) return CheckResult::fail;
    return is_grey(verdict) ? CheckResult::not_run : CheckResult::unknown;
}

CheckResult result_of(Fitness fitness) {
    if (fitness == Fitness::yes) return CheckResult::pass;
    if (fitness == Fitness::no) return CheckResult::fail;
    return fitness == Fitness::untested ? CheckResult::not_run : CheckResult::unknown;
}

CheckResult worst_result(std::span<const Check> checks) {
    return checks.empty() ? CheckResult::pass
                          : std::ranges::max_element(checks, {}, &Check::result)->result;
}

std::string title_of(const std::string& gate) {
    if (gate == "direct_wal") return "Write-ahead log";
    if (gate == "durable_write_file") return "Durable writes";
    if (gate == "disk_at_work") return "Disk during a snapshot";
    if (gate == "host_health") return "Pauses and limits of the host";
    return gate == "plug_pull" ? "Power cut" : "Gate " + gate;
}

Check gate_row(const GateRecord& record) {
    Check row{record.id,    title_of(record.id),       std::string(to_string(record.verdict)),
              "pass",       result_of(record.verdict), record.remedy,
              record.reason};
    if (record.id == "direct_wal") row.limit = "replays every record";
    if (record.id == "durable_write_file") row.limit = "flushed and read back";
    if (record.id == "plug_pull") row.limit = "no synced block lost";
    if (record.verdict == Verdict::pass) row.value = "yes";
    if (row.remedy.empty()) row.remedy = "see promtact gates explain " + record.id;
    return row;
}

std::string how_to_clear(const GateRecord& record) {
    std::uint64_t ns = read_disk_measurement(record.measurements, record.samples).duration_ns;
    for (const Parameter& parameter : record.parameters) {
        const auto* number = std::get_if<std::uint64_t>(&parameter.value);
        if (parameter.name == duration_parameter && number != nullptr) ns = *number;
    }
    std::string text = "promtact gates run " + record.id;
    if (record.sample == "full") text += " --class full";
    const std::chrono::nanoseconds duration(ns & INT64_MAX);
    if (duration > disk_duration_min) text += " --duration " + format_duration(duration);
    return concerns_one_disk(record) ? text + " on this directory" : text;
}

std::vector<Check> rows_of(const Standing& standing) {
    const GateRecord& record = *standing.record;
    if (missed_own_speed_target(record)) {
        return {
            {record.id, "Efficiency of Promtact's WAL", "below its target", "at its target",
             CheckResult::warning, "if you use that WAL, measure it with promtact wal bench",
             record.summary}};
    }
    std::vector<Check> rows = recorded_checks(record.parameters);
    if (rows.empty() || result_of(record.verdict) > worst_result(rows))
        rows.push_back(gate_row(record));
    if (record.id == "durable_write_file") {
        const DiskMeasurement disk = read_disk_measurement(record.measurements, record.samples);
        std::ranges::move(disk_checks(disk), std::back_inserter(rows));
    } else if (const Assessment held = assess_gate(record);
               held.answer == Fitness::no && worst_result(rows) != CheckResult::fail) {
        rows = {answer_row(record.id, title_of(record.id), held, "use a faster device")};
    }
    for (Check& row : rows) {
        if (!standing.earlier || row.result != CheckResult::fail || record.id == "plug_pull")
            continue;
        row.detail += (row.detail.empty() ? "" : "; ") +
                      ("measured on " + record.run.started_at.substr(0, 10));
        row.remedy += "; then repeat " + how_to_clear(record);
    }
    if (standing.weaker && is_grey(standing.weaker->verdict))
        rows.push_back(gate_row(*standing.weaker));
    return rows;
}

void add_absent(std::span<const Standing> gates, std::vector<Check>& rows) {
    for (const std::string gate : {"disk_at_work", "host_health", "plug_pull"}) {
        if (std::ranges::count(gates, gate, &Standing::gate) > 0) continue;
        rows.push_back({.id = gate, .title = title_of(gate), .remedy = run_host_gates});
        if (gate == "plug_pull")
            rows.back().remedy = "run promtact gates plug-pull before the host holds data";
    }
}

void insert_row(std::vector<Check>& checks, Check check) {
    if (check.result == CheckResult::pass) check.remedy.clear();
    const auto place =
        std::ranges::upper_bound(checks, check.result, std::greater{}, &Check::result);
    checks.insert(place, std::move(check));
}

void add_network(const RunOutcome& outcome, HostVerdict& verdict) {
    std::vector<Check> rows = path_checks(standing_paths(outcome));
    if (result_of(verdict.network.answer) > worst_result(rows)) {
        rows.push_back(answer_row(
            "network", "Network", verdict.network,
            "run promtact gates listen on each other member, and name it with --peer"));
    }
    for (Check& row : rows)
        insert_row(verdict.checks, std::move(row));
}

} // namespace
} // namespace checklist

Check answer_row(
    std::string id, std::string title, const Assessment& assessment, std::string remedy) {
    return {
        .id = std::move(id),
        .title = std::move(title),
        .result = checklist::result_of(assessment.answer),
        .remedy = std::move(remedy),
        .detail = assessment.reason};
}

void add_checklist(const RunOutcome& outcome, const StorageStack& stack, HostVerdict& verdict) {
    PROMTACT_ASSERT(verdict.checks.empty());
    std::vector<Check> disk;
    std::vector<Check> others;
    const std::vector<Standing> gates = standing_gates(outcome);
    std::size_t passed = 0;
    bool unbound = false;
    for (const Standing& gate : gates) {
        std::vector<Check> rows = checklist::rows_of(gate);
        if (is_disk_gate(gate.gate)) {
            unbound = unbound || (gate.earlier && gate.gate != "plug_pull" &&
                                  origin_of(*gate.record).machine.empty());
            std::ranges::move(rows, std::back_inserter(disk));
        } else if (rows.front().id == gate.gate && rows.front().result == CheckResult::pass) {
            ++passed;
        } else {
            std::ranges::move(rows, std::back_inserter(others));
        }
    }
    const std::string& loses = stack.not_durable.empty() ? stack.lost_below : stack.not_durable;
    if (!loses.empty()) {
        std::erase_if(disk, [](const Check& row) { return row.id == "durable_write_file"; });
        disk.push_back(
            {"durable_mount", "Durable writes", "lost in a power cut", "flushed to a disk",
             CheckResult::fail, "use a filesystem on a real disk, with its flushes enabled",
             loses});
    }
    if (checklist::result_of(verdict.disk.answer) > checklist::worst_result(disk))
        disk.push_back(answer_row("disk", "Disk", verdict.disk, checklist::run_host_gates));
    if (unbound && verdict.disk.answer == Fitness::yes) {
        others.push_back(
            {"origin", "Machine of the results", "not recorded", "this one", CheckResult::warning,
             "measure again with this release"});
    }
    if (passed > 0) {
        others.push_back(
            {"other_gates", "Other gates", grouped(passed) + " passed", "none fails",
             CheckResult::pass});
    }
    checklist::add_absent(gates, others);
    for (std::vector<Check>* rows : {&disk, &others}) {
        for (Check& row : *rows)
            verdict.add(std::move(row));
    }
    checklist::add_network(outcome, verdict);
}

void HostVerdict::add(Check check) {
    if (check.result == CheckResult::warning) warnings.push_back(check.title + ": " + check.value);
    checklist::insert_row(checks, std::move(check));
}

void HostVerdict::add_age(std::int64_t now_s) {
    const Result<std::int64_t> measured_s = parse_utc(disk_measured_at);
    if (!measured_s) return;
    Check row{
        .id = "age",
        .title = "Age of the results",
        .limit = "30 days",
        .result = CheckResult::warning,
        .remedy = checklist::run_host_gates};
    if (*measured_s > now_s + clock_lead_max_s) {
        row.value = "dated " + disk_measured_at.substr(0, 10) + ", in the future";
        row.remedy = "correct the clock and remove that result, which hides later ones";
        return add(std::move(row));
    }
    if (now_s - *measured_s < checklist::day_s) return;
    const auto days = static_cast<std::uint64_t>((now_s - *measured_s) / checklist::day_s);
    row.value = strings::counted(days, "day");
    if (days <= checklist::fresh_days_max) {
        row.result = CheckResult::pass;
        disk.reason += "; measured " + row.value + " ago";
    }
    add(std::move(row));
}

std::string HostVerdict::not_run_text() const {
    std::vector<std::string_view> titles;
    for (const Check& check : checks) {
        const bool decisive =
            check.id == "disk_at_work" || check.id == "snapshot_stall" || check.id == "host_health";
        if (decisive && check.result == CheckResult::not_run) titles.push_back(check.title);
    }
    return titles.empty() ? "" : "not run: " + strings::joined(titles);
}

std::string HostVerdict::short_headline() const {
    const auto count = [&](CheckResult result) {
        return static_cast<std::size_t>(std::ranges::count(checks, result, &Check::result));
    };
    std::vector<std::string> parts;
    if (const std::size_t n = count(CheckResult::fail))
        parts.push_back(strings::counted(n, "check") + " failed");
    if (const std::size_t n = count(CheckResult::unknown))
        parts.push_back(grouped(n) + " undecided");
    if (const std::size_t n = count(CheckResult::warning))
        parts.push_back(strings::counted(n, "warning"));
    if (const std::size_t n = count(CheckResult::not_run)) parts.push_back(grouped(n) + " not run");
    parts.push_back(grouped(count(CheckResult::pass)) + " passed");
    return "This host is " + std::string(overall().answer == Fitness::yes ? "" : "NOT ") +
           "qualified: " + strings::joined(parts);
}

} // namespace promtact::gates
