// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Snapshot checks on modelled disks. The gate's own code chooses the rounds and records them.
#include <numeric>
#include <sstream>

#include <gmock/gmock.h>

#include <promtact/base/durations.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/runner.hpp>

#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/report_internal.hpp"
#include "framework/verdict/snapshot_check_internal.hpp"
#include "support/storage/checklist_internal.hpp"
#include "testing/host_results_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace reruns_test {

using host_results::ms;
using std::chrono::seconds;

struct Disk {
    const char* name;
    std::uint64_t ns_per_mib = ms;
    bool short_queue = false;             // a sync need not wait for the whole snapshot
    std::uint64_t pause_mib = UINT64_MAX; // it stops for 1.5 s once a run has written this much
    bool stalls_stream = false;
};
const Disk healthy{"healthy"};

Round take(const Disk& disk, const Load& load, std::uint64_t written) {
    const std::uint64_t mib = load.bytes / mebibyte;
    const std::uint64_t ns = mib * disk.ns_per_mib;
    Round round{.bytes = load.bytes, .took_ns = {ns, 0, ns, 500 * ms}, .load = load};
    round.slowest.took_ns = load.streamed() || disk.short_queue ? 20 * ms : ns;
    round.pieces = {{load.bytes, ns}};
    round.log_ns[deleting].record(ms / 100);
    if (load.streamed() && disk.stalls_stream && mib > 4) {
        round.slowest.took_ns = 300 * ms;
        round.stalls = 2;
        round.abandoned = true;
    }
    if (written / mebibyte + mib >= disk.pause_mib) round.slowest.took_ns = 1500 * ms;
    return round;
}

GateReport snapshots_on(const Disk& disk, GateOptions options) {
    const Profile& profile = options.profile;
    if (options.bulk_io == BulkIo::skip)
        return skipped(profile, "as asked", "run it without", CheckResult::not_run);
    if (options.bulk_io == BulkIo::force) options.disk_user.clear();
    if (!options.disk_user.empty() && !options.disk_rests)
        return skipped(profile, "in use", "add --bulk-io force", CheckResult::unknown);
    std::vector<Round> rounds;
    std::chrono::nanoseconds elapsed{};
    std::uint64_t written = 0;
    std::uint64_t allocated = 0;
    const Room room{UINT64_MAX, profile.snapshot_bytes};
    while (const auto load = load_after(rounds, elapsed, options, room)) {
        EXPECT_EQ(load->overwrites, !rounds.empty() && rounds.back().load.keeps_file);
        const Round& round = rounds.emplace_back(take(disk, *load, written));
        written += round.bytes;
        allocated += load->overwrites ? 0 : round.file_bytes();
        elapsed +=
            std::chrono::nanoseconds(std::reduce(round.took_ns.begin(), round.took_ns.end()));
        if (round.slowest.took_ns >= stall_ns_max(profile)) break;
    }
    rounds.back().load.keeps_file = false;
    EXPECT_LE(written, bulk_bytes_max(options));
    EXPECT_LE(elapsed, seconds{60});
    const bool stream = rounds.back().load.streamed();
    EXPECT_LE(
        allocated, stream ? profile.snapshot_bytes : 16 * mebibyte + 3 * profile.snapshot_bytes);
    return report_of(rounds, options.disk_user, profile, {});
}

GateRecord result_of(const Disk& disk, const GateOptions& options) {
    GateRecord record = host_results::ended("disk_at_work");
    GateReport report = snapshots_on(disk, options);
    record.verdict = report.verdict;
    record.reason = std::move(report.reason);
    record.parameters = std::move(report.parameters);
    record.measurements = std::move(report.measurements);
    record.samples = std::move(report.samples);
    return record;
}

// `shared`: another program has a file open on the disk.
GateOptions options_of(const std::string& flags, bool shared) {
    GateOptions options{.duration = seconds{15}, .disk_user = shared ? "a database" : ""};
    options.disk_rests = flags != "busy";
    std::istringstream words(flags);
    for (std::string word, value; words >> word;) {
        if (!word.starts_with("--") || !(words >> value)) continue;
        value.erase(value.find_last_not_of(",;") + 1);
        if (word == "--duration") options.duration = *parse_duration(value);
        if (word == "--snapshot-size") options.profile.snapshot_bytes = *parse_snapshot_size(value);
        if (word == "--bulk-io") options.bulk_io = value == "skip" ? BulkIo::skip : BulkIo::force;
    }
    return options;
}

TEST(Reruns, ASummaryTellsWhatTheSnapshotCheckVouchesForAndHowHeavyItWas) {
    const Disk slow{"slow", 8 * ms};
    const Disk stalling{.name = "stalling", .stalls_stream = true};
    const Disk pausing{.name = "pausing", .pause_mib = 300};
    const struct {
        const Disk& disk;
        const char* flags;
        bool shared;
        Fitness answer;
        std::uint64_t mib;
        Bulk bulk;
    } rows[] = {
        {healthy, "", false, Fitness::yes, 256, Bulk::full},
        {healthy, "", true, Fitness::yes, 256, Bulk::stream},
        {healthy, "busy", true, Fitness::unknown, 0, Bulk::none},
        {healthy, "--bulk-io skip", true, Fitness::yes, 256, Bulk::none},
        {slow, "", false, Fitness::no, 0, Bulk::full},
        {slow, "", true, Fitness::yes, 85, Bulk::stream},
        {slow, "--bulk-io force", true, Fitness::no, 0, Bulk::full},
        {slow, "--snapshot-size 85MiB", false, Fitness::yes, 85, Bulk::full},
        {stalling, "", true, Fitness::unknown, 0, Bulk::stream},
        {pausing, "", true, Fitness::no, 0, Bulk::stream}};
    for (const auto& row : rows) {
        SCOPED_TRACE(std::string(row.disk.name) + " " + row.flags + (row.shared ? " shared" : ""));
        const GateOptions options = options_of(row.flags, row.shared);
        const RunSummary summary =
            judge_run({.records =
                           {host_results::ended("direct_wal"), host_results::disk_with(ms),
                            result_of(row.disk, options)},
                       .profile = options.profile})
                .summary;
        EXPECT_EQ(summary.answer, row.answer);
        EXPECT_EQ(summary.snapshot_bytes, row.mib * mebibyte);
        EXPECT_EQ(summary.load.bulk, row.bulk);
    }
}

TEST(Reruns, ATrialFailsOnlyWithThreeSlowWrites) {
    for (const int slow : {1, 2, 3}) {
        Histogram latency;
        for (int write = 0; write < 59; ++write)
            latency.record(write < slow ? 40 * ms : ms);
        GateRecord trial = host_results::disk_with(ms);
        trial.measurements[0].value = latency;
        trial.measurements[1].value = Scalar{1000 * ms};
        RunOutcome run{.records = {host_results::ended("direct_wal"), trial}};
        EXPECT_EQ(host_verdict(run).disk.answer, slow < 3 ? Fitness::unknown : Fitness::no);
    }
}

TEST(Reruns, SmallerSnapshotsWriteTheSameTotal) {
    for (std::uint64_t mib = 32; mib < 256; ++mib) {
        for (const bool shared : {true, false}) {
            const Disk disk{"just fast enough", 700 * ms / std::max<std::uint64_t>(mib, 85)};
            const GateRecord record = result_of(
                disk, options_of("--snapshot-size " + std::to_string(mib) + "MiB", shared));
            EXPECT_EQ(recorded_scalar(record, "bytes_written"), 784 * mebibyte) << mib << " MiB";
            EXPECT_LE(recorded_checks(record.parameters).front().result, CheckResult::warning);
        }
    }
}

} // namespace reruns_test
} // namespace promtact::gates::disk_at_work
