// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <functional>
#include <numeric>

#include <gmock/gmock.h>

#include <promtact/gates/bulk_io.hpp>

#include "declarations_internal.hpp"
#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/rules_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "framework/verdict/snapshot_check_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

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
    const std::vector deletion{round_with({2000 * ms, 0, deleting})};
    EXPECT_THAT(
        check_rounds(deletion, {}, {.discards = true}).front().remedy, HasSubstr("discard"));
    EXPECT_THAT(stall_of(deletion).remedy, ::testing::Not(HasSubstr("discard")));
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

TEST(DiskAtWorkRules, AMeasuredFailureNamesTheSizeThatFitsIfItsSizeWasTheCause) {
    Round slow = round_with({2000 * ms, 0, syncing});
    EXPECT_THAT(stall_of({slow}).detail, HasSubstr("--snapshot-size 90MiB would fit"));
    EXPECT_EQ(safe_size(std::vector{round_with({100 * ms}), slow}, {}, {}), 0U);
    EXPECT_EQ(safe_size(std::vector{round_with({2000 * ms, 1900 * ms})}, {}, {}), 0U);
    slow.took_ns[reading] = 4000 * ms; // its burst has ended
    EXPECT_EQ(safe_size(std::vector{slow}, {}, {}), 44 * mebibyte);
}

// A sync waits for the write in flight, or for the discard of the whole file.
struct QueueingDisk {
    std::uint64_t ns_per_mib = 0;
    std::uint64_t discard_ns_per_mib = 0;
    std::uint64_t burst_bytes = 0; // of each file, which take no time
    std::uint64_t room_bytes = UINT64_MAX;
    std::function<std::uint64_t(std::uint64_t)>
        extra_ns{}; // by the number of the piece or deletion
    bool log_elsewhere = false;
    std::uint64_t allocation_ns_per_mib = 0;

    std::uint64_t wait(Round& round, std::uint64_t ns, Phase phase, std::uint64_t& events) const {
        const std::uint64_t extra = extra_ns ? extra_ns(events++) : 0;
        if (ns + extra >= round.load.slow_ns) round.abandoned = ++round.stalls > 1;
        const std::uint64_t log_ns = log_elsewhere ? 0 : ns + extra;
        round.log_ns[phase].record(log_ns);
        round.slowest.took_ns = std::max(round.slowest.took_ns, log_ns);
        return extra;
    }

    void remove(Round& round, std::uint64_t& events) const {
        const std::uint64_t mib = round.load.keeps_file ? 0 : round.file_bytes() / mebibyte;
        round.delete_ns = mib * discard_ns_per_mib;
        round.delete_ns += wait(round, round.delete_ns, deleting, events);
    }

    Round take(const Load& load, std::uint64_t& events) const {
        Round round{.load = load, .window = load.window};
        Window& window = round.window;
        while (round.bytes < load.bytes && !round.abandoned &&
               round.took_ns[writing] < load.phase_ns_max) {
            const std::uint64_t bytes = std::min(window.piece_bytes, load.bytes - round.bytes);
            std::uint64_t pace = round.bytes < burst_bytes ? 0 : ns_per_mib;
            if (!load.overwrites && round.bytes < load.file_bytes) pace += allocation_ns_per_mib;
            const std::uint64_t write_ns = window.write_bytes * pace / mebibyte;
            round.pieces.push_back(
                {bytes, bytes * pace / mebibyte + wait(round, write_ns, writing, events)});
            round.bytes += bytes;
            round.took_ns[writing] += round.pieces.back().took_ns;
            window = {
                next_write_bytes(window.write_bytes, write_ns, load),
                next_piece_bytes(window.piece_bytes, 0, load, true)};
        }
        remove(round, events);
        return round;
    }

    [[nodiscard]] std::vector<Round> rounds(const Profile& profile = {}) const {
        const auto told = snapshot_sizes({.duration = std::chrono::seconds{1}, .profile = profile});
        const Allowance allowed{
            std::min(told.back(), room_bytes), std::reduce(told.begin(), told.end())};
        std::vector<Round> all;
        std::uint64_t events = 0;
        std::uint64_t written = 0;
        std::uint64_t allocated = 0;
        while (const auto load = next_load(all, allowed, profile)) {
            EXPECT_LE(load->file_bytes, all.empty() ? mebibyte : 2 * all.back().file_bytes());
            allocated += load->overwrites ? 0 : load->file_bytes;
            written += all.emplace_back(take(*load, events)).bytes;
        }
        if (std::exchange(all.back().load.keeps_file, false)) remove(all.back(), events);
        EXPECT_LE(written, allowed.total_bytes);
        EXPECT_LE(allocated, allowed.file_bytes) << "a thin pool loses one snapshot at most";
        return all;
    }
    [[nodiscard]] std::uint64_t mib(const Profile& profile = {}, const Layout& layout = {}) const {
        return safe_size(rounds(profile), profile, layout).value_or(0) / mebibyte;
    }
    [[nodiscard]] CheckResult result() const { return stall_of(rounds()).result; }
};

void expect_harmless_and_safe(QueueingDisk disk, Profile profile) {
    const std::vector<Round> rounds = disk.rounds(profile);
    EXPECT_LT(
        worst_round(rounds).slowest.took_ns, std::min(profile.election_timeout_ns / 5, 200 * ms));
    const std::uint64_t fitting =
        stall_ns_max(profile) / std::max(disk.ns_per_mib, disk.discard_ns_per_mib);
    const std::uint64_t mib = disk.mib(profile);
    const std::uint64_t wanted = profile.snapshot_bytes / mebibyte;
    EXPECT_LE(mib, fitting);
    EXPECT_GE(mib, fitting < 48 ? 0 : std::min(wanted, fitting * 7 / 10));
    EXPECT_EQ(
        check_rounds(rounds, profile).front().result,
        mib == wanted ? CheckResult::pass : CheckResult::unknown);
    if (mib == 0 || mib == wanted) return;
    profile.snapshot_bytes = mib * mebibyte;
    disk.ns_per_mib += disk.ns_per_mib / 20;
    EXPECT_EQ(disk.mib(profile), mib) << "stating the size passes, even on a slower day";
}

TEST(DiskAtWorkStream, FindsASafeSizeWithinAFifthOfTheTimeoutAndTheAnnouncedBytes) {
    for (const std::uint64_t timeout : {400 * ms, 1000 * ms, 60'000 * ms}) {
        for (const std::uint64_t mib : {16U, 17U, 129U, 256U, 1000U}) {
            const Profile profile{.election_timeout_ns = timeout, .snapshot_bytes = mib * mebibyte};
            for (std::uint64_t ns = ms / 10; ns < 80 * ms; ns *= 2) {
                SCOPED_TRACE(profile.text() + ", ns per MiB " + std::to_string(ns));
                expect_harmless_and_safe({ns}, profile);
                expect_harmless_and_safe({ms, ns}, profile);
            }
        }
    }
}

TEST(DiskAtWorkStream, NamesBothNextStepsAndOffersNoTinySize) {
    const Check check = stall_of(QueueingDisk{8 * ms}.rounds());
    EXPECT_EQ(check.value, "safe up to 85 MiB");
    EXPECT_THAT(check.remedy, ::testing::ContainsRegex("--snapshot-size 85MiB.*--bulk-io force"));
    EXPECT_EQ(QueueingDisk{22 * ms}.mib(), 32U);
    EXPECT_EQ(QueueingDisk{25 * ms}.mib(), 0U);
    EXPECT_EQ(QueueingDisk{25 * ms}.result(), CheckResult::unknown);
}

TEST(DiskAtWorkStream, OverwritingDoesNotHideSlowAllocation) {
    const QueueingDisk thin{.ns_per_mib = ms, .allocation_ns_per_mib = 7 * ms};
    EXPECT_EQ(thin.mib(), QueueingDisk{8 * ms}.mib());
}

TEST(DiskAtWorkStream, OneHiccupDecidesNothing) {
    for (const std::uint64_t hiccup : {40 * ms, 147 * ms, 450 * ms}) {
        for (std::uint64_t at = 0; at < 70; ++at) {
            QueueingDisk disk{2 * ms};
            disk.extra_ns = [&](std::uint64_t n) { return n == at ? hiccup : 0; };
            EXPECT_EQ(disk.result(), CheckResult::pass) << hiccup << " ns at " << at;
        }
    }
}

TEST(DiskAtWorkStream, ASecondStallEndsItWithoutASize) {
    for (std::uint64_t first = 0; first < 55; ++first) {
        QueueingDisk disk{ms};
        disk.extra_ns = [=](std::uint64_t n) {
            return n == first || n == first + 1 ? 210 * ms : 0;
        };
        EXPECT_TRUE(ended_by_stalls(disk.rounds())) << first;
        EXPECT_EQ(disk.result(), CheckResult::unknown) << first;
        EXPECT_EQ(disk.mib(), 0U) << first;
    }
}

TEST(DiskAtWorkStream, UsesTheLaterRateAndSeesAThrottleThatDelaysFewPieces) {
    for (std::uint64_t end = 10; end < 57; ++end) {
        QueueingDisk disk{ms};
        disk.extra_ns = [&](std::uint64_t n) { return n >= end ? 112 * ms : 0; };
        EXPECT_LE(disk.mib(), QueueingDisk{8 * ms}.mib()) << end;
    }
    QueueingDisk throttled{ms};
    throttled.extra_ns = [](std::uint64_t n) { return n % 3 == 0 ? 150 * ms : 0; };
    EXPECT_EQ(throttled.result(), CheckResult::unknown);
}

TEST(DiskAtWorkStream, OutlastsATokenBucketEvenInASmallFile) {
    const QueueingDisk disk{
        .ns_per_mib = 8 * ms, .burst_bytes = 128 * mebibyte, .room_bytes = 64 * mebibyte};
    EXPECT_EQ(disk.mib(), QueueingDisk{8 * ms}.mib());
    const std::vector<Round> rounds = disk.rounds();
    EXPECT_LE(safe_size(std::span(rounds).first(7), {}, {}), 64 * mebibyte) << "it ended early";
}

TEST(DiskAtWorkStream, ALogIsApartOnlyIfTheKernelAndItsSyncsAgree) {
    const QueueingDisk elsewhere{.ns_per_mib = 8 * ms, .log_elsewhere = true};
    EXPECT_EQ(elsewhere.mib({}, {.log_apart = true}), 256U);
    EXPECT_EQ(elsewhere.mib(), 85U);
    EXPECT_EQ(QueueingDisk{8 * ms}.mib({}, {.log_apart = true}), 85U);
}

TEST(DiskAtWorkStream, OnlyAMeasuredStallFails) {
    const Profile patient{.election_timeout_ns = 10'000 * ms};
    EXPECT_EQ(
        check_rounds(QueueingDisk{120 * ms}.rounds(patient), patient)[1].result,
        CheckResult::unknown);
    for (std::uint64_t ns = 4 * ms; ns < 1000 * ms; ns += 7 * ms) {
        const QueueingDisk disk{ms, ns};
        EXPECT_EQ(disk.result(), ns < 900 * ms ? CheckResult::unknown : CheckResult::fail) << ns;
    }
}

class DiskAtWorkGate : public testing::StorageGate {};

TEST_F(DiskAtWorkGate, ATrialRunsEveryPhaseAndCannotQualify) {
    const auto report = run(&run_disk_at_work, false);

    PROMTACT_NEEDS_REPORT(report);
    EXPECT_EQ(steps_.size(), phases.size());
    EXPECT_GE(report->checks.front().result, CheckResult::unknown);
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
        EXPECT_EQ(report->checks.front().result, CheckResult::unknown);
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
