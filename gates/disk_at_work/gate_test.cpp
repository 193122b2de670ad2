// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <functional>
#include <numeric>

#include <gmock/gmock.h>

#include <promtact/gates/bulk_io.hpp>

#include "disk_at_work/estimate_internal.hpp"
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

// A sync waits for what is queued, up to `queue_mib`, or for the discard of the whole file.
struct QueueingDisk {
    std::uint64_t ns_per_mib = 0;
    std::uint64_t discard_ns_per_mib = 0;
    std::uint64_t queue_mib = UINT64_MAX;
    std::uint64_t fixed_ns = 0;
    std::function<std::uint64_t(std::uint64_t)> extra_ns{}; // by the number of the stall
    bool log_elsewhere = false;

    Round take(const Load& load, std::uint64_t& stalls) const {
        Round round{.load = load, .beside = {.fixed_ns = fixed_ns}};
        const auto stall = [&](std::uint64_t ns) {
            ns += fixed_ns + (extra_ns ? extra_ns(stalls++) : 0);
            round.beside.slowest_ns = std::max(round.beside.slowest_ns, ns);
            return ns;
        };
        for (std::uint64_t slow = 0; round.bytes < load.bytes && !round.abandoned;) {
            round.bytes += load.piece_bytes;
            const auto ns = stall(std::min(load.piece_bytes / mebibyte, queue_mib) * ns_per_mib);
            round.beside.piece_ns.push_back(ns);
            round.abandoned = ns >= load.slow_ns && ++slow > load.slow_allowed;
        }
        round.beside.delete_ns = stall(round.bytes / mebibyte * discard_ns_per_mib);
        round.log = log_elsewhere ? Waits{} : round.beside;
        round.log.piece_ns.resize(round.beside.piece_ns.size());
        round.slowest.took_ns = round.log.slowest_ns;
        return round;
    }

    [[nodiscard]] std::vector<Round> rounds(const Profile& profile = {}) const {
        const auto told = snapshot_sizes({.duration = std::chrono::seconds{1}, .profile = profile});
        const Allowance allowed{told.back(), std::reduce(told.begin(), told.end())};
        std::vector<Round> all;
        std::uint64_t stalls = 0;
        std::uint64_t written = 0;
        while (const auto load = next_load(all, allowed, profile)) {
            EXPECT_LE(load->bytes, all.empty() ? mebibyte : 2 * all.back().bytes);
            EXPECT_LE(load->bytes, allowed.file_bytes);
            written += all.emplace_back(take(*load, stalls)).bytes;
        }
        EXPECT_LE(written, allowed.total_bytes);
        return all;
    }
    [[nodiscard]] CheckResult result() const { return stall_of(rounds()).result; }
};

void expect_harmless_and_right(const QueueingDisk& disk, const Profile& profile) {
    const std::vector<Round> rounds = disk.rounds(profile);
    for (const Round& round : rounds)
        EXPECT_LT(round.beside.slowest_ns, std::min(profile.election_timeout_ns / 5, 200 * ms));
    const std::uint64_t per_mib = std::max(disk.ns_per_mib, disk.discard_ns_per_mib);
    const auto truth = disk.log_elsewhere ? 0 : per_mib * (profile.snapshot_bytes / mebibyte);
    EXPECT_EQ(estimate_of(rounds).stall_ns(profile.snapshot_bytes), truth);
    const CheckResult result = check_rounds(rounds, profile).front().result;
    EXPECT_NE(result, CheckResult::unknown);
    EXPECT_EQ(result == CheckResult::fail, truth >= stall_ns_max(profile));
}

TEST(DiskAtWorkRamp, DecidesEveryDiskWithinAFifthOfTheTimeoutAndTheAnnouncedBytes) {
    for (const std::uint64_t timeout : {400 * ms, 1000 * ms, 60'000 * ms}) {
        for (const std::uint64_t mib : {16U, 17U, 256U, 1000U}) {
            const Profile profile{.election_timeout_ns = timeout, .snapshot_bytes = mib * mebibyte};
            for (std::uint64_t ns = ms / 10; ns < 80 * ms; ns *= 3) {
                SCOPED_TRACE(profile.text() + ", ns per MiB " + std::to_string(ns));
                expect_harmless_and_right({ns}, profile);
                expect_harmless_and_right({ms, ns}, profile);
                expect_harmless_and_right({.ns_per_mib = ns, .log_elsewhere = true}, profile);
            }
        }
    }
}

TEST(DiskAtWorkEstimate, IsLabelledAndNamesTheLargestSnapshot) {
    const Check check = stall_of(QueueingDisk{8 * ms}.rounds());
    EXPECT_THAT(check.value, ::testing::MatchesRegex("about 2.0. s .estimate."));
    EXPECT_THAT(check.detail, HasSubstr("up to 112 MiB; --bulk-io force"));
    EXPECT_THAT(check.remedy, HasSubstr("--snapshot-directory"));
    EXPECT_THAT(stall_of(QueueingDisk{ms, 8 * ms}.rounds()).remedy, HasSubstr("discard"));
}

TEST(DiskAtWorkEstimate, OneHiccupDecidesNothing) {
    for (const std::uint64_t hiccup : {40 * ms, 147 * ms, 450 * ms}) {
        for (std::uint64_t at = 0; at < 110; ++at) {
            QueueingDisk disk{3 * ms / 2};
            disk.extra_ns = [&](std::uint64_t n) { return n == at ? hiccup : 0; };
            EXPECT_LE(disk.result(), CheckResult::warning) << hiccup << " ns at " << at;
        }
    }
}

TEST(DiskAtWorkEstimate, TwoPausesAreNotTakenForSlowDiscards) {
    QueueingDisk disk{ms};
    disk.extra_ns = [](std::uint64_t n) { return n == 1 || n == 3 ? 210 * ms : 0; };
    EXPECT_EQ(disk.result(), CheckResult::unknown);
    EXPECT_EQ(disk.rounds().size(), 2U);
    for (std::uint64_t second = 1; second < 40; ++second) {
        for (std::uint64_t first = 0; first < second; ++first) {
            disk.extra_ns = [=](std::uint64_t n) {
                return n == first || n == second ? 210 * ms : 0;
            };
            if (disk.rounds().back().abandoned) continue; // 2 slow pieces, as after burst credit
            ASSERT_NE(disk.result(), CheckResult::fail) << first << " and " << second;
        }
    }
}

TEST(DiskAtWorkEstimate, SlowDiscardsNeverPass) {
    for (std::uint64_t ns = 4 * ms; ns < 1000 * ms; ns += 7 * ms) {
        const bool like_two_pauses = ns >= 200 * ms && ns < 900 * ms;
        const QueueingDisk disk{ms, ns};
        EXPECT_EQ(disk.result(), like_two_pauses ? CheckResult::unknown : CheckResult::fail) << ns;
    }
}

TEST(DiskAtWorkEstimate, AStallThatRecursInEachFileIsNoHiccup) {
    const Round round{
        .bytes = 32 * mebibyte,
        .load = {32 * mebibyte, 8 * mebibyte},
        .log = {.piece_ns = {10 * ms, 10 * ms, 170 * ms, 10 * ms}}};
    EXPECT_EQ(estimate_of(std::vector(2, round)).stall_ns(snapshot_bytes), 1600 * ms);
}

TEST(DiskAtWorkEstimate, AStallThatDoesNotGrowIsNotMultiplied) {
    EXPECT_LE((QueueingDisk{.ns_per_mib = 8 * ms, .queue_mib = 8}.result()), CheckResult::warning);
    EXPECT_EQ((QueueingDisk{.ns_per_mib = ms, .fixed_ns = 30 * ms}.result()), CheckResult::pass);
    QueueingDisk slow_flushes{.ns_per_mib = ms / 2, .fixed_ns = 100 * ms};
    slow_flushes.extra_ns = [](std::uint64_t) { return 10 * ms; };
    EXPECT_LE(slow_flushes.result(), CheckResult::warning);
}

TEST(DiskAtWorkEstimate, FindsTheEndOfBurstCreditAndAThrottleThatDelaysFewPieces) {
    for (std::uint64_t end = 10; end < 105; ++end) {
        QueueingDisk disk{ms};
        disk.extra_ns = [&](std::uint64_t n) { return n >= end ? 270 * ms : 0; };
        EXPECT_EQ(disk.result(), CheckResult::fail) << end;
        EXPECT_EQ(disk.rounds().back().load.piece_bytes, 8 * mebibyte) << end;
    }
    QueueingDisk throttled{ms};
    throttled.extra_ns = [](std::uint64_t n) { return n > 20 && n % 3 == 0 ? 150 * ms : 0; };
    EXPECT_EQ(throttled.result(), CheckResult::fail);
}

TEST(DiskAtWorkEstimate, AMeasuredStallIsNoEstimate) {
    const std::vector<Round> rounds = QueueingDisk{900 * ms}.rounds();
    EXPECT_EQ(rounds.size(), 1U);
    EXPECT_FALSE(is_estimated(rounds, {}));
    EXPECT_EQ(stall_of(rounds).result, CheckResult::fail);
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

TEST_F(DiskAtWorkGate, AnUnusableDirectoryForSnapshotsLeavesTheHostUndecided) {
    for (const char* directory : {"/dev/shm", "/proc"}) {
        options_.profile.snapshot_directory = directory;
        const auto report = run(&run_disk_at_work, false);

        if (!report) PROMTACT_NEEDS_REPORT(report);
        EXPECT_EQ(recorded_checks(report->parameters).front().result, CheckResult::unknown);
        EXPECT_THAT(report->reason, HasSubstr("the snapshots cannot be used"));
    }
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
