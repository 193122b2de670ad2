// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rows of a host's verdict: their order, their age and their count.
#include <algorithm>

#include <promtact/base/clock.hpp>
#include <promtact/base/counted.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/checklist.hpp>
#include <promtact/gates/format.hpp>

#include "findings_internal.hpp"

namespace promtact::gates {
namespace checklist {
namespace {

constexpr std::int64_t day_s = std::int64_t{24} * 60 * 60;
constexpr std::uint64_t fresh_days_max = 30;

// Rows that no role describes. The first 3 show lost or damaged data. Without the others, no log
// was measured at all.
constexpr std::string_view never_waived[] = {
    mount_row, "peer_integrity", "direct_io", "create_file", disk_row, "peer_path", "network"};

// Whether the row for such a gate as a whole fails when the gate finds lost or damaged data.
bool shows_lost_data(GateRole::Kind kind) {
    using Kind = GateRole::Kind;
    switch (kind) {
    case Kind::power_cut:
    case Kind::latency:
    case Kind::device_latency:
    case Kind::log:
    case Kind::hardware:
    case Kind::own_system:
        return true;
    case Kind::plain:
    case Kind::volume:
    case Kind::snapshot:
    case Kind::load:
    case Kind::health:
    case Kind::own_speed:
    case Kind::paths:
    case Kind::own_logic:
        return false;
    }
    PROMTACT_UNREACHABLE();
}

} // namespace
} // namespace checklist

bool can_be_waived(std::string_view check) {
    // The hardware's rows fail only for what can lose or refuse a synced write.
    return !checklist::shows_lost_data(role_of(check).kind) && !check.starts_with("hardware_") &&
           std::ranges::count(checklist::never_waived, check) == 0;
}

bool waive(Check& row, std::span<const std::string> named) {
    if (row.result < CheckResult::unknown || std::ranges::count(named, row.id) == 0 ||
        !can_be_waived(row.id))
        return false;
    row.result = CheckResult::warning;
    row.title += " (waived)";
    return true;
}

bool is_network_row(const Check& row) {
    return row.id == "network" || row.id.starts_with("peer_");
}

bool is_host_row(const Check& row) {
    return !is_network_row(row) && role_of(row.id).kind != GateRole::Kind::power_cut;
}

void HostVerdict::add(Check check) {
    if (check.result == CheckResult::warning) warnings.push_back(check.title + ": " + check.value);
    if (check.result == CheckResult::pass) check.remedy.clear();
    if (check.result >= CheckResult::unknown) qualified_for_safe_size = false;
    const auto place =
        std::ranges::upper_bound(checks, check.result, std::greater{}, &Check::result);
    checks.insert(place, std::move(check));
}

void HostVerdict::add_reading(Check check) {
    const auto stored = std::ranges::find(checks, check.id, &Check::id);
    if (stored != checks.end() && stored->result >= CheckResult::unknown) return;
    if (stored != checks.end()) {
        std::erase(warnings, stored->title + ": " + stored->value);
        checks.erase(stored);
    }
    static_cast<void>(waive(check, waived));
    if (check.result >= CheckResult::unknown && check.id != mount_row) {
        const bool failed = check.result == CheckResult::fail;
        const std::string reason = format_text(
            "{} is now {}{}{}{}", check.title, check.value,
            failed ? " (must be " + check.limit + ")" : "", check.remedy.empty() ? "" : "; ",
            check.remedy);
        failed_gates.push_back({check.id, {failed ? Fitness::no : Fitness::unknown, reason}});
    }
    add(std::move(check));
}

std::string HostVerdict::waived_text() const {
    return waived.empty() ? "" : "waived: " + strings::joined(waived);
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
        row.remedy = "correct the clock, and run the gates again";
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
                              check.id == "snapshot_stall" || check.id == load_row;
        if (decisive && check.result == CheckResult::not_run) titles.push_back(check.title);
        if (check.id == own_gates_row) titles.push_back(check.detail);
    }
    return titles.empty() ? "" : "not run: " + strings::joined(titles);
}

std::string HostVerdict::partial_text() const {
    if (!qualified_for_safe_size) return {};
    return "qualified for snapshots of up to " + grouped(safe_snapshot_bytes >> 20) + " MiB; " +
           grouped(profile.snapshot_bytes >> 20) + " MiB was not measured" +
           (waived.empty() ? "" : "; " + waived_text());
}

std::string HostVerdict::deciding_rows() const {
    std::vector<std::string> titles;
    for (const Check& row : checks) {
        const std::string title = '"' + row.title + '"';
        if (row.result == checks.front().result && !std::ranges::contains(titles, title))
            titles.push_back(title);
    }
    return "see " + (titles.empty() ? "-" : strings::joined(titles)) + " above";
}

std::string HostVerdict::closing_line() const {
    const Fitness answer = overall().answer;
    if (!partial_text().empty()) return headline();
    const std::string waiver = waived.empty() ? "" : "; " + waived_text();
    if (answer != Fitness::yes)
        return "This host is " + answer_text(answer) + ": " + deciding_rows() + waiver;
    const auto warned =
        static_cast<std::size_t>(std::ranges::count(checks, CheckResult::warning, &Check::result));
    const std::string skipped = not_run_text();
    return "This host is qualified: no check failed" +
           (warned > 0 ? ", with " + strings::counted(warned, "warning") : "") +
           (load ? "; it " + load->text() : "") + (skipped.empty() ? "" : "; " + skipped) + waiver;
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
    if (!waived.empty()) parts.push_back(waived_text());
    return "This host is " + answer_text(overall().answer) + ": " + strings::joined(parts);
}

} // namespace promtact::gates
