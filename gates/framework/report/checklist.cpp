// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rows of a host's verdict: their order, their age and their count.
#include <algorithm>
#include <set>

#include <promtact/base/clock.hpp>
#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/checklist.hpp>
#include <promtact/gates/format.hpp>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace checklist {
namespace {

constexpr std::int64_t day_s = std::int64_t{24} * 60 * 60;
constexpr std::uint64_t fresh_days_max = 30;

std::int64_t started_s(const GateRecord& record) {
    return parse_utc(record.run.started_at).value_or(0);
}

Check cleared_row(const GateRecord& failure, const Profile& asked) {
    const GateRole& role = role_of(failure.id);
    std::string reason = role.kind == GateRole::Kind::latency
                             ? latency_finding(failure, asked).reason
                             : failure.reason;
    const Profile then = recorded_profile(failure.parameters);
    if (then != asked && role.bound != GateRole::Bound::nothing) reason += ", for " + then.text();
    return {
        .id = failure.id + "_failed_earlier",
        .title = "Earlier run of " + failure.id,
        .value = "failed on " + failure.run.started_at.substr(0, 10),
        .limit = "no failure in 30 days",
        .result = CheckResult::warning,
        .remedy =
            "a later run passed; unless you removed the cause, measure again to see if it returns",
        .detail = std::move(reason)};
}

} // namespace
} // namespace checklist

std::vector<Check>
cleared_failure_rows(const RunOutcome& outcome, const HostFindings& findings, std::int64_t now_s) {
    std::set<std::string> gates;
    for (const GateRecord& record : outcome.records)
        now_s = std::max(now_s, checklist::started_s(record));
    for (const DiskResult& result : outcome.earlier) {
        if (!result.record) continue;
        now_s = std::max(now_s, checklist::started_s(*result.record));
        const GateRole::Kind kind = role_of(result.gate).kind;
        if (kind != GateRole::Kind::own_logic && kind != GateRole::Kind::power_cut)
            gates.insert(result.gate);
    }
    for (const Finding& finding : findings.all) {
        if (finding.worst() == CheckResult::fail)
            gates.erase(finding.source.gate); // it fails again
    }
    const std::int64_t oldest_s =
        now_s - checklist::day_s * std::int64_t{checklist::fresh_days_max};
    std::vector<Check> rows;
    for (const std::string& gate : gates) {
        const std::optional<GateRecord> failure = cleared_failure(outcome, gate);
        if (failure && checklist::started_s(*failure) >= oldest_s)
            rows.push_back(checklist::cleared_row(*failure, outcome.profile));
    }
    return rows;
}

void HostVerdict::add(Check check) {
    if (check.result == CheckResult::warning) warnings.push_back(check.title + ": " + check.value);
    if (check.result == CheckResult::pass) check.remedy.clear();
    if (check.result >= CheckResult::unknown) qualified_for_safe_size = false;
    const auto place =
        std::ranges::upper_bound(checks, check.result, std::greater{}, &Check::result);
    checks.insert(place, std::move(check));
}

const Diagnosis* HostVerdict::diagnosis_of(const Check& check) const {
    if (check.result < CheckResult::warning) return nullptr;
    for (const Diagnosis& diagnosis : diagnoses)
        if (std::ranges::count(diagnosis.checks, check.id) > 0) return &diagnosis;
    return nullptr;
}

void HostVerdict::add_age(std::int64_t now_s) {
    const Result<std::int64_t> measured_s = parse_utc(disk_measured_at);
    if (!measured_s) return;
    Check row{
        .id = "age",
        .title = "Age of the results",
        .limit = "30 days",
        .result = CheckResult::warning,
        .remedy = std::string(GateRole{}.how_to_run)};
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
        const GateRole::Kind kind = role_of(check.id).kind;
        const bool decisive = kind == GateRole::Kind::snapshot || kind == GateRole::Kind::health ||
                              check.id == "snapshot_stall";
        if (decisive && check.result == CheckResult::not_run) titles.push_back(check.title);
    }
    return titles.empty() ? "" : "not run: " + strings::joined(titles);
}

std::string HostVerdict::partial_text() const {
    if (!qualified_for_safe_size) return {};
    return "qualified for snapshots of up to " + grouped(safe_snapshot_bytes >> 20) + " MiB; " +
           grouped(profile.snapshot_bytes >> 20) + " MiB was not measured";
}

std::string HostVerdict::short_headline() const {
    if (!partial_text().empty()) return headline();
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
    return "This host is " + answer_text(overall().answer) + ": " + strings::joined(parts);
}

} // namespace promtact::gates
