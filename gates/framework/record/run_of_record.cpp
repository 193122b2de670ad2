// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads what the three rules need from a result of any release.
#include <algorithm>

#include <promtact/gates/check.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/standing.hpp>

#include "framework/record/snapshot_check_internal.hpp"
#include "framework/record/three_rules_internal.hpp"

namespace promtact::gates::three_rules {
namespace {

// Latency has no stored row, because it is judged when it is read.
constexpr const char* speed_check = "speed";

std::uint64_t number_of(const GateRecord& record, std::string_view name) {
    const auto found = std::ranges::find(record.parameters, name, &Parameter::name);
    if (found == record.parameters.end()) return 0;
    const auto* number = std::get_if<std::uint64_t>(&found->value);
    return number == nullptr ? 0 : *number;
}

// Flushes and speed are two checks, and a run can pass one without an answer for the other.
void read_latency(const GateRecord& record, const Profile& asked, Run& run) {
    const DiskMeasurement disk = read_disk_measurement(record.measurements, record.samples);
    const std::optional<bool> fast = judge_disk(disk, latency_limit(asked)).both.suitable;
    const bool missed_own = !parameter_of(record, "max_p99_missed").empty();
    run.load = {.duration_ns = disk.duration_ns};
    if (missed_own) run.failed.clear();
    if (missed_own || fast == false) run.failed.emplace_back(speed_check);
    if (fast != true) run.skipped.emplace_back(speed_check);
    run.partial = fast != true || record.verdict != Verdict::pass;
    if (fast == true && is_grey(record.verdict)) run.answer = Answer::pass;
    if (!run.failed.empty()) run.answer = Answer::fail;
    const std::uint64_t limit_ns = number_of(record, "max_p99_ns");
    if (limit_ns > 0 && fast != false) run.own_limit_ns = limit_ns;
}

void read_snapshots(const GateRecord& record, std::span<const Check> rows, Run& run) {
    const auto is = [&](std::string_view id, CheckResult result) {
        const auto row = std::ranges::find(rows, id, &Check::id);
        return row != rows.end() && row->result == result;
    };
    const bool stream = is_light_load(record);
    const bool sized = find_measurement(record.measurements, safe_size_measurement) != nullptr;
    run.load = {
        .duration_ns = run.load.duration_ns,
        .at_once = !stream,
        .snapshot_bytes = run.profile.snapshot_bytes,
        .bytes = recorded_scalar(record, "bytes_written")};
    // A stream that ends below the profile's size has still loaded the disk as a larger one would.
    const auto sizes = std::ranges::find(record.samples, "snapshot_size", &SampleSeries::name);
    if (sizes != record.samples.end() && !sizes->values.empty() &&
        (!stream || run.answer == Answer::fail)) {
        run.load.snapshot_bytes =
            std::min(run.load.snapshot_bytes, std::ranges::max(sizes->values));
    }
    if (sized || run.answer == Answer::fail)
        run.safe_bytes = recorded_scalar(record, safe_size_measurement);
    if (run.answer == Answer::fail) {
        run.profile.snapshot_bytes = run.load.snapshot_bytes;
        if (is_guessed_failure(record)) run.load = {};
        return;
    }
    if (is_estimate(record) && sized && record.verdict == Verdict::pass) {
        run.answer = Answer::pass; // for its safe size
        run.partial = is("write_bandwidth", CheckResult::unknown);
        std::erase(run.skipped, snapshot_row);
    } else if (is_estimate(record) && is(snapshot_row, CheckResult::unknown)) {
        run.answer = Answer::stalled;
    } else if (rows.size() == 1 && is(snapshot_row, CheckResult::not_run)) {
        run.answer = Answer::waived;
    }
    constexpr std::uint64_t gigabyte = 1'000'000'000;
    const std::uint64_t per_gigabyte =
        std::max<std::uint64_t>(1, safe_bytes_at(gigabyte, run.profile));
    if (is_estimate(record)) {
        run.bytes_per_second =
            recorded_scalar(record, "estimated_snapshot_max") * 1000 / per_gigabyte * 1'000'000;
    } else if (!is("write_bandwidth", CheckResult::not_run)) {
        run.bytes_per_second = recorded_scalar(record, "write_bandwidth");
    }
}

} // namespace

bool is_guessed_failure(const GateRecord& record) {
    const auto measured = [](const Check& row) {
        return row.result == CheckResult::fail && row.id != snapshot_row;
    };
    return record.verdict == Verdict::fail && is_estimate(record) &&
           std::ranges::none_of(recorded_checks(record.parameters), measured);
}

Run run_of(const GateRecord& record, const Profile& asked) {
    using Kind = GateRole::Kind;
    const GateRole& role = role_of(record.id);
    if (of_another_layout(record, asked)) return {.answer = Answer::other_layout};
    if (record.revision == damaged_revision) return {.answer = Answer::damaged};
    Run run{.profile = recorded_profile(record.parameters), .bound = role.bound};
    run.safe_bytes =
        role.bound == GateRole::Bound::nothing ? UINT64_MAX : run.profile.snapshot_bytes;
    run.present = role.kind == Kind::hardware;
    if (!run.present) run.load = {number_of(record, duration_parameter), record.sample == "full"};
    const std::vector<Check> rows = recorded_checks(record.parameters);
    bool unknown = false;
    for (const Check& row : rows) {
        unknown = unknown || row.result == CheckResult::unknown;
        if (row.result == CheckResult::fail) run.failed.push_back(row.id);
        if (row.result == CheckResult::unknown || row.result == CheckResult::not_run)
            run.skipped.push_back(row.id);
    }
    // The gate as a whole counts as one more check.
    const bool only_slow = missed_own_speed_target(record);
    if (record.verdict != Verdict::pass) run.skipped.push_back(record.id);
    if (record.verdict == Verdict::fail && !only_slow && run.failed.empty())
        run.failed.push_back(record.id);
    if (only_slow || (record.verdict == Verdict::pass && !unknown)) run.answer = Answer::pass;
    if (!run.failed.empty()) run.answer = Answer::fail;
    if (role.kind == Kind::latency) read_latency(record, asked, run);
    if (role.kind == Kind::snapshot) read_snapshots(record, rows, run);
    return run;
}

Run run_of(const PeerSummary& path, const GateRecord& record) {
    Run run{.profile = path.profile, .bound = role_of(record.id).bound};
    if (path.verdict == Verdict::pass) run.answer = Answer::pass;
    if (path.verdict == Verdict::fail) run.answer = Answer::fail;
    run.load = {.full_class = record.sample == "full", .revision = record.revision};
    run.safe_bytes = path.profile.snapshot_bytes;
    return run;
}

} // namespace promtact::gates::three_rules
