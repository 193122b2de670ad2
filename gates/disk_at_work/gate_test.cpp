// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <numeric>

#include <gmock/gmock.h>

#include <promtact/gates/bulk_io.hpp>

#include "disk_at_work/gate.hpp"
#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "storage_support/checklist_internal.hpp"
#include "storage_support/storage_gate_test_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

using ::testing::HasSubstr;
constexpr std::uint64_t ms = 1'000'000;

Round round_with(LogSync slowest, std::uint64_t bytes = snapshot_bytes) {
    return {
        .bytes = bytes, .took_ns = {100 * ms, 400 * ms, 250 * ms, 500 * ms}, .slowest = slowest};
}

Check stall_of(const std::vector<Round>& rounds) {
    return check_rounds(rounds).front();
}

TEST(DiskAtWorkRules, GradesTheSlowestSyncOfAnyRound) {
    const auto result = [](std::uint64_t ns) {
        return stall_of({round_with({ms}), round_with({ns}), round_with({ms})}).result;
    };
    EXPECT_EQ(result(499 * ms), CheckResult::pass);
    EXPECT_EQ(result(500 * ms), CheckResult::warning);
    EXPECT_EQ(result(899 * ms), CheckResult::warning);
    EXPECT_EQ(result(900 * ms), CheckResult::fail);
}

TEST(DiskAtWorkRules, NamesTheCause) {
    EXPECT_THAT(stall_of({round_with({2000 * ms, 0, syncing})}).remedy, HasSubstr("own disk"));
    EXPECT_THAT(stall_of({round_with({2000 * ms, 0, reading})}).detail, HasSubstr("the read"));
    EXPECT_THAT(stall_of({round_with({2000 * ms, 0, deleting})}).remedy, HasSubstr("discard"));
    const Check paused = stall_of({round_with({2000 * ms, 1900 * ms, deleting})});
    EXPECT_EQ(paused.result, CheckResult::fail);
    EXPECT_THAT(paused.detail, HasSubstr("the host paused"));
}

TEST(DiskAtWorkRules, ASmallerFileHasASmallerLimit) {
    EXPECT_EQ(stall_of({round_with({449 * ms}, 128 * mebibyte)}).result, CheckResult::pass);
    EXPECT_EQ(stall_of({round_with({450 * ms}, 128 * mebibyte)}).result, CheckResult::unknown);
    EXPECT_EQ(stall_of({round_with({ms}, 16 * mebibyte)}).result, CheckResult::unknown);
    EXPECT_EQ(stall_of({round_with({900 * ms}, mebibyte)}).result, CheckResult::fail);
}

TEST(DiskAtWorkRules, BandwidthIncludesTheSyncAndIgnoresTheSmallFile) {
    std::vector rounds{round_with({}, 16 * mebibyte), round_with({})};
    EXPECT_EQ(bandwidth(rounds).write, 2 * snapshot_bytes);
    EXPECT_EQ(bandwidth(rounds).read, 4 * snapshot_bytes);
    EXPECT_EQ(check_rounds(rounds)[1].result, CheckResult::pass);

    rounds[1].took_ns = {0, 3000 * ms, 30'000 * ms, 0};
    EXPECT_EQ(check_rounds(rounds)[1].result, CheckResult::warning);
    EXPECT_EQ(check_rounds(rounds)[2].result, CheckResult::fail);
}

TEST(DiskAtWorkRules, AFileFitsHalfOfTheRoomAndTheTime) {
    EXPECT_EQ(round_bytes(snapshot_bytes, UINT64_MAX, {}), snapshot_bytes);
    EXPECT_EQ(round_bytes(snapshot_bytes, 301 * mebibyte, {}), 150 * mebibyte);
    const std::vector<Round> slow{{.bytes = 16 * mebibyte, .took_ns = {0, 9999 * ms, 0, 0}}};
    EXPECT_EQ(round_bytes(snapshot_bytes, UINT64_MAX, slow), 32 * mebibyte);
}

TEST(DiskAtWorkRules, FollowsTheProfile) {
    const auto result = [](std::uint64_t ns, std::uint64_t bytes) {
        const Profile profile{.election_timeout_ns = 5000 * ms, .snapshot_bytes = 16 * gibibyte};
        return check_rounds(std::vector{round_with({ns}, bytes)}, profile).front().result;
    };
    EXPECT_EQ(result(2000 * ms, 16 * gibibyte), CheckResult::pass);
    EXPECT_EQ(result(4500 * ms, 16 * gibibyte), CheckResult::fail);
    EXPECT_EQ(result(2000 * ms, 4 * gibibyte), CheckResult::unknown);
    EXPECT_EQ(result(ms, snapshot_bytes), CheckResult::unknown);
}

TEST(DiskAtWorkRules, APacedFileCountsWithAllItsTime) {
    Round round = round_with({399 * ms});
    round.paced = true;
    EXPECT_EQ(stall_of({round}).result, CheckResult::pass);
    EXPECT_EQ(stall_of({round}).value, "at most 899 ms");
    round.slowest.took_ns += ms;
    EXPECT_EQ(stall_of({round}).result, CheckResult::unknown);
    round.slowest.took_ns = ms;
    round.bytes /= 2;
    EXPECT_EQ(stall_of({round}).result, CheckResult::unknown);
}

TEST(DiskAtWorkRamp, AtMostDoublesAndWritesNoMoreThanIsAnnounced) {
    for (const std::uint64_t count : {16U, 17U, 256U, 257U, 1000U, 32'769U}) {
        const Profile profile{.snapshot_bytes = count * mebibyte};
        const auto sizes = ramp_sizes(profile);
        const auto told = snapshot_sizes({.duration = std::chrono::seconds{1}, .profile = profile});
        EXPECT_EQ(sizes.front(), mebibyte);
        EXPECT_EQ(sizes.back(), profile.snapshot_bytes);
        for (std::size_t i = 1; i < sizes.size(); ++i)
            EXPECT_LE(sizes[i], 2 * sizes[i - 1]);
        EXPECT_LE(std::reduce(sizes.begin(), sizes.end()), std::reduce(told.begin(), told.end()));
    }
}

// A sync waits for what is queued, up to `queue_mib`, or for the discard of the whole file.
struct QueueingDisk {
    std::uint64_t ns_per_mib = 0;
    std::uint64_t discard_ns_per_mib = 0;
    std::uint64_t queue_mib = UINT64_MAX;

    [[nodiscard]] Round last_round(const Profile& profile = {}) const {
        std::vector<Round> rounds;
        for (const std::uint64_t bytes : ramp_sizes(profile)) {
            const auto load = next_load(bytes, rounds, profile);
            if (!load) break;
            const std::uint64_t count = bytes / mebibyte;
            const std::uint64_t queued =
                std::min(count, load->paced ? piece_bytes / mebibyte : queue_mib);
            Round round{.bytes = bytes, .took_ns = {0, count * ns_per_mib}, .paced = load->paced};
            round.log_ns[deleting].record(count * discard_ns_per_mib);
            round.slowest.took_ns = std::max(queued * ns_per_mib, count * discard_ns_per_mib);
            rounds.push_back(round);
        }
        return rounds.back();
    }
};

TEST(DiskAtWorkRamp, NoSyncTakesAQuarterOfTheTimeout) {
    for (const std::uint64_t timeout : {400 * ms, 1000 * ms, 60'000 * ms}) {
        for (std::uint64_t ns = ms / 10; ns < 100 * ms; ns += ns / 2) {
            for (const QueueingDisk disk : {QueueingDisk{ns}, QueueingDisk{ms, ns}}) {
                const Round last = disk.last_round({.election_timeout_ns = timeout});
                EXPECT_LT(last.slowest.took_ns, std::min(timeout / 4, 250 * ms)) << ns;
            }
        }
    }
}

TEST(DiskAtWorkRamp, AFastDiskAndOneWithAShortQueueTakeTheWholeLoad) {
    const Round fast = QueueingDisk{3 * ms}.last_round();
    EXPECT_TRUE(fast.paced);
    EXPECT_EQ(stall_of({fast}).result, CheckResult::pass);
    const Round fair = QueueingDisk{.ns_per_mib = 8 * ms, .queue_mib = 8}.last_round();
    EXPECT_FALSE(fair.paced);
    EXPECT_EQ(fair.bytes, snapshot_bytes);
}

class DiskAtWorkGate : public testing::StorageGate {};

TEST_F(DiskAtWorkGate, ATrialRunsEveryPhaseAndCannotQualify) {
    const auto report = run(&run_disk_at_work, false);

    PROMTACT_NEEDS_REPORT(report);
    EXPECT_EQ(steps_.size(), phases.size());
    EXPECT_GE(recorded_checks(report->parameters).front().result, CheckResult::unknown);
    EXPECT_THAT(report->summary, HasSubstr("wrote 1 MiB"));
    EXPECT_TRUE(nothing_is_left());
}

TEST_F(DiskAtWorkGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_disk_at_work, HasSubstr("Log sync during a snapshot"));
}

TEST_F(DiskAtWorkGate, MemoryIsUnsupported) {
    options_.directory = "/dev/shm";
    const auto report = run(&run_disk_at_work, false);

    ASSERT_FALSE(report);
    if (report.error().code == Errc::not_found) GTEST_SKIP() << "needs /dev/shm";
    EXPECT_EQ(report.error().code, Errc::unsupported);
}

TEST_F(DiskAtWorkGate, LeavesNothingWhenKilledAtEachPoint) {
    const std::uint64_t before = kill_points_passed();
    PROMTACT_NEEDS_REPORT(run(&run_disk_at_work, false));
    const std::uint64_t points = kill_points_passed() - before;
    ASSERT_GE(points, phases.size());
    for (std::uint64_t n = 1; n <= points; ++n) {
        const auto arm = [&] { arm_kill_point(n); };
        EXPECT_EQ(killed(&run_disk_at_work, n, arm, [](pid_t) {}), Ended::killed) << n;
        EXPECT_TRUE(nothing_is_left()) << n;
    }
}

} // namespace
} // namespace promtact::gates::disk_at_work
