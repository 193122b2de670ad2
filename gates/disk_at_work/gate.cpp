// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk_at_work/gate.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/clock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "stalls/gate_trace_internal.hpp"
#include "storage_support/checklist_internal.hpp"
#include "storage_support/direct_target_internal.hpp"
#include "storage_support/volume_room_internal.hpp"

namespace promtact::gates {
namespace disk_at_work {
namespace {

constexpr std::string_view qualified[] = {"wal"};
constexpr std::uint64_t room_min = 128 * mebibyte;
constexpr std::chrono::seconds repeat_time{6};  // a snapshot is not repeated after this
constexpr std::chrono::seconds growth_time{20}; // no file is begun after this

std::uint64_t room_bytes(const GateContext& context) {
    return volume_room(target_directory(context)).bytes.value_or(UINT64_MAX);
}

Result<void> preflight(const GateOptions& options) {
    const GateContext context(options, false, {});
    const StorageStack stack = inspect_storage(target_directory(context));
    if (!stack.device && !stack.not_durable.empty())
        return Error{Errc::unsupported, 0, stack.not_durable};
    PROMTACT_TRY(require_space(context, room_min, options.profile.snapshot_bytes));
    if (room_bytes(context) < room_min)
        return Error{Errc::unsupported, 0, "needs " + size_text(room_min) + " of disk quota"};
    PROMTACT_TRY(ScratchFile::create(target_directory(context)));
    return {};
}

Measurement bytes_written(std::uint64_t bytes) {
    return {"bytes_written", "bytes", "sum of the snapshots' sizes", Scalar{bytes}};
}

GateReport skipped(
    const Profile& profile, const std::string& why, const std::string& remedy, CheckResult result) {
    GateReport report{
        .verdict = Verdict::unsupported,
        .reason = "skipped: " + why,
        .remedy = remedy,
        .measurements = {bytes_written(0)}};
    Check stall = check_rounds({}, profile).front();
    stall.detail = report.reason;
    stall.remedy = remedy;
    stall.result = result;
    add_check(report, stall);
    return report;
}

// Nobody chose to do without the check, so the host is undecided.
GateReport skipped_for(const Profile& profile, const std::string& user) {
    GateReport report = skipped(
        profile, user + ", and a snapshot could stall a live database", how_to_decide,
        CheckResult::unknown);
    add_check(
        report, {.id = "disk_in_use",
                 .title = "Other use of the disk",
                 .value = "in use",
                 .limit = "idle",
                 .result = CheckResult::warning,
                 .remedy = "unless this is the database itself, give the log its own disk",
                 .detail = user});
    return report;
}

bool loads_disk(const GateOptions& options) {
    return options.bulk_io != BulkIo::skip && !is_trial(options);
}

struct Series {
    std::vector<Round> rounds{};
    bool stopped = false; // short of the whole load, to spare another program
};

Result<Series> run_rounds(const GateContext& context, const Profile& profile) {
    Series series;
    std::vector<Round>& rounds = series.rounds;
    if (context.sabotaged()) { // the log's first sync stalls; a small snapshot is enough to show it
        const Load load{
            .bytes = mebibyte, .injected = std::chrono::nanoseconds(stall_ns_max(profile))};
        PROMTACT_TRY_ASSIGN(rounds.emplace_back(), run_round(context, load));
        return series;
    }
    const bool gradual = !context.options().disk_user.empty() && !is_trial(context.options());
    const auto sizes = gradual ? ramp_sizes(profile) : snapshot_sizes(context.options());
    const MonotonicClock clock;
    const auto began = clock.now();
    std::uint64_t previous = 0;
    for (const std::uint64_t wanted : sizes) {
        const bool repeats = std::exchange(previous, wanted) == wanted;
        if (clock.now() - began > (repeats && !gradual ? repeat_time : growth_time)) break;
        const std::uint64_t room = room_bytes(context);
        const std::uint64_t bytes = room < room_min ? 0 : round_bytes(wanted, room, rounds);
        if (bytes == 0) break;
        const std::optional<Load> load = gradual ? next_load(bytes, rounds, profile) : Load{bytes};
        if (!load) {
            series.stopped = bytes > rounds.back().bytes;
            break;
        }
        PROMTACT_TRY_ASSIGN(rounds.emplace_back(), run_round(context, *load));
        if (rounds.back().slowest.took_ns >= stall_ns_max(profile)) break;
    }
    if (rounds.empty()) return Error{Errc::unsupported, 0, "the volume has no room for a snapshot"};
    series.stopped = series.stopped || rounds.back().abandoned;
    return series;
}

// A stall that was measured fails the disk. Nothing else follows from a part of the load.
GateReport stopped_report(std::span<const Round> rounds, const GateOptions& options) {
    Check stall = check_rounds(rounds, options.profile).front();
    if (stall.result == CheckResult::fail) return checklist_report({&stall, 1});
    stall.result = CheckResult::unknown;
    stall.value = duration_text(rounds.back().slowest.took_ns);
    stall.detail = "stopped at a file of " + size_text(rounds.back().bytes) +
                   ", because more could stall a live database, and " + options.disk_user;
    stall.remedy = how_to_decide;
    GateReport report{
        .verdict = Verdict::unsupported, .reason = stall.detail, .remedy = stall.remedy};
    add_check(report, stall);
    return report;
}

GateReport whole_report(std::span<const Round> rounds, const Profile& profile) {
    const std::vector<Check> checks = check_rounds(rounds, profile);
    GateReport report = checklist_report(checks);
    const Bandwidth speed = bandwidth(rounds);
    const std::string syncs =
        rounds.back().paced ? "an fsync every " + size_text(piece_bytes) : "one fsync";
    report.measurements = {
        {"write_bandwidth", "bytes_per_second", "buffered writes of 1 MiB and " + syncs,
         Scalar{speed.write}},
        {"read_bandwidth", "bytes_per_second", "buffered reads of 1 MiB from an emptied cache",
         Scalar{speed.read}}};
    report.summary = " at " + checks[1].value + ", read at " + checks[2].value +
                     ", slowest log sync " + checks[0].value;
    return report;
}

GateReport report_of(const Series& series, const GateOptions& options, const Profile& profile) {
    const std::vector<Round>& rounds = series.rounds;
    GateReport report =
        series.stopped ? stopped_report(rounds, options) : whole_report(rounds, profile);
    if (!options.disk_user.empty())
        report.parameters.push_back({"gradual_load", options.disk_user});
    for (const Phase phase : phases) {
        Histogram latency;
        for (const Round& round : rounds)
            latency.merge(round.log_ns[phase]);
        if (latency.count() == 0) continue;
        report.measurements.push_back(
            {std::string("log_sync_during_") + phase_names[phase], "ns",
             "steady clock around a buffered 2,300-byte append and its fdatasync", latency});
    }
    report.samples = {{"snapshot_size", "bytes"}, {"slowest_log_sync", "ns"}};
    std::uint64_t total = 0;
    for (const Round& round : rounds) {
        total += round.bytes;
        report.samples[0].values.push_back(round.bytes);
        report.samples[1].values.push_back(round.slowest.took_ns);
    }
    report.measurements.push_back(bytes_written(total));
    report.summary.insert(0, "wrote " + size_text(total));
    return report;
}

stalls::Rows traced_rows(const std::vector<Round>& rounds) {
    const auto took = [](const Round& round) { return round.slowest.took_ns; };
    const LogSync& slowest = std::ranges::max_element(rounds, {}, took)->slowest;
    stalls::Rows rows{.frequent = {"write_bandwidth"}};
    rows.add_stall("snapshot_stall", slowest.paused_ns > slowest.took_ns / 2);
    return rows;
}

// A thin volume or a quota on a file server can refuse space that statvfs() offers.
GateReport refused(const Error& error) {
    const Check check{
        .id = "snapshot_stored",
        .title = "Storing a snapshot",
        .value = error.code == Errc::no_space ? "no space" : "I/O error",
        .limit = "without error",
        .result = CheckResult::fail,
        .remedy = "check quotas, the pool behind a thin volume, and the kernel log",
        .detail = describe(error)};
    return checklist_report({&check, 1});
}

} // namespace
} // namespace disk_at_work

const GateInfo disk_at_work_info{
    .id = "disk_at_work",
    .tier = Tier::storage,
    .title = "The log keeps syncing during a snapshot",
    .qualifies = disk_at_work::qualified,
    .budget = std::chrono::seconds{60},
    .establishes =
        "while a file of up to the snapshot size was written, synced, read and deleted, no sync of "
        "a log beside it took long enough to start an election",
    .does_not_establish = "the same for larger snapshots, or after a volume's burst credit ends",
    .control = "stall_sync",
    .control_breaks = "one sync of the log is held for an election timeout",
    .remedy = "give the log its own disk, or use a faster volume",
    .preflight = &disk_at_work::preflight,
    .loads_disk = &disk_at_work::loads_disk};

Result<GateReport> run_disk_at_work(const GateContext& context) {
    const GateOptions& options = context.options();
    if (options.bulk_io == BulkIo::skip) {
        return disk_at_work::skipped(
            options.profile, "--bulk-io skip was given", "run it without --bulk-io skip",
            CheckResult::not_run);
    }
    PROMTACT_TRY(disk_at_work::preflight(options));
    if (!options.disk_user.empty() && !options.disk_rests)
        return disk_at_work::skipped_for(options.profile, options.disk_user);
    // The control need not wait out a long election timeout.
    const Profile profile = context.sabotaged() ? Profile{} : options.profile;
    stalls::GateTrace trace(
        context, target_directory(context), stalls::GateTrace::Timed::other_threads);
    const auto series = disk_at_work::run_rounds(context, profile);
    if (series) {
        GateReport report = disk_at_work::report_of(*series, options, profile);
        trace.record(report, disk_at_work::traced_rows(series->rounds));
        return report;
    }
    const Errc code = series.error().code;
    if (code == Errc::no_space || code == Errc::io) return disk_at_work::refused(series.error());
    return series.error();
}

} // namespace promtact::gates
