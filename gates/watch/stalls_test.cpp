// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <random>

#include <gtest/gtest.h>

#include "rules_internal.hpp"
#include "statistics_internal.hpp"

namespace promtact::gates::stalls::stalls_test {
namespace {

constexpr std::uint64_t ms = 1'000'000;
using Names = std::vector<std::string>;

struct StallRules : ::testing::Test {
    Ledger ledger;
    Circumstances known{.slow_ns = 10 * ms, .watched_ns = 60 * second_ns};

    Call call = Call::fsync;
    std::uint64_t now_ns = 0;
    std::uint64_t rest_ns = second_ns / 2; // between stalls

    void syncs(int count) {
        for (int i = 0; i < count; ++i)
            ledger.add_sync(Call::fsync, ms);
    }

    // As in a real stall, a part of the time is in the device.
    void stall(Wait wait, std::uint64_t took_ms, int count = 1, const DiskUser& user = {}) {
        Stall one{.call = call, .took_ns = took_ms * ms, .user = user};
        one.split[device] = one.took_ns / 10 * 3;
        one.split[wait] += one.took_ns / 10 * 7;
        for (int i = 0; i < count; ++i) {
            one.at_ns = now_ns;
            now_ns += one.took_ns + rest_ns;
            ledger.add_stall(one);
        }
    }

    [[nodiscard]] Assessment::Outcome outcome() const { return assess(ledger, known).outcome; }

    [[nodiscard]] Names causes() const {
        Names names;
        for (const Diagnosis& one : assess(ledger, known).diagnoses)
            names.emplace_back(to_string(one.cause));
        return names;
    }
};

TEST_F(StallRules, OneCauseGetsOneDiagnosisAndOnlyTheDeviceAFasterDisk) {
    for (const Wait wait : waits) {
        SCOPED_TRACE(info(wait).id);
        ledger = {};
        rest_ns = 0;
        stall(wait, 50, 20);
        const auto found = assess(ledger, known).diagnoses;
        ASSERT_EQ(found.size(), 1U);
        EXPECT_EQ(found[0].remedy.empty(), wait == unexplained);
        EXPECT_EQ(found[0].remedy.find("faster") != std::string::npos, wait == device);
        EXPECT_NE(found[0].evidence.at(1).find("unexplained"), std::string::npos);
    }
}

TEST_F(StallRules, OneStallInAHundredPasses) {
    syncs(1000);
    stall(cpu, 249, 10);
    EXPECT_EQ(outcome(), Assessment::pass);
    stall(cpu, 10);
    EXPECT_EQ(outcome(), Assessment::fail);
}

TEST_F(StallRules, RareStallsThatFillATenthOfTheTimeFail) {
    syncs(10'000);
    stall(io_limit, 100, 61);
    EXPECT_EQ(causes(), Names{"throttle"});
}

TEST_F(StallRules, ALongStallIsNotBlamedOnHarmlessShortOnes) {
    syncs(10'000);
    stall(device, 20, 90);
    stall(own_io, 700);
    stall(frozen, 250);
    EXPECT_EQ(causes(), Names{"filesystem"});
}

TEST_F(StallRules, CausesAreMergedAndRankedAndMinorOnesLeftOut) {
    syncs(100);
    stall(device, 20, 5);
    stall(neighbour, 20, 28);
    stall(cpu, 20, 30);
    stall(cpu_quota, 20, 37);
    EXPECT_EQ(causes(), (Names{"cpu", "neighbour"}));
}

TEST_F(StallRules, NamesTheJobThatDelayedMostWhateverItsPids) {
    syncs(100);
    stall(neighbour, 90, 1, {"tar", "", 7, 60 * ms});
    for (std::uint32_t pid = 100; pid <= 140; ++pid)
        stall(neighbour, 20, 1, {"dd", "backup", pid, 14 * ms});
    EXPECT_EQ(
        assess(ledger, known).diagnoses.at(0).summary,
        "Syncs queue behind the I/O of dd (pid 140, cgroup backup)");
}

TEST_F(StallRules, AnIdleServerPassesAndSoDoItsRareShortWaits) {
    EXPECT_EQ(outcome(), Assessment::pass);
    syncs(1);
    call = Call::page_fault;
    stall(memory, 60, 10);
    EXPECT_EQ(outcome(), Assessment::pass);
}

TEST_F(StallRules, ShortStallsThatFillASecondFailAWatchOfAnyLength) {
    known.watched_ns *= 1000;
    call = Call::other;
    rest_ns = 10 * ms;
    for (const Wait wait : waits) {
        ledger = {};
        stall(wait, 50, 14);
        EXPECT_EQ(outcome(), Assessment::pass);
        stall(wait, 50);
        EXPECT_EQ(causes(), Names{std::string(to_string(info(wait).cause))});
        EXPECT_EQ(ledger.groups[wait].outages, 1U);
    }
}

TEST_F(StallRules, TheSyncsOfASnapshotAreNotHeldToTheLimitOfALog) {
    syncs(20);
    stall(own_io, 100, 10);
    EXPECT_EQ(outcome(), Assessment::pass);
    stall(own_io, 750);
    EXPECT_EQ(outcome(), Assessment::fail);
}

TEST_F(StallRules, ThreadsThatWaitTogetherCountOnce) {
    call = Call::other;
    for (int thread = 0; thread < 500; ++thread) {
        now_ns = 0;
        stall(cpu, 100);
    }
    EXPECT_EQ(outcome(), Assessment::pass);
}

TEST_F(StallRules, TheLimitsFollowTheElectionTimeout) {
    ledger.limits.timeout_ns = 4 * second_ns;
    stall(output, 990);
    EXPECT_EQ(outcome(), Assessment::pass);
    stall(output, 1000);
    EXPECT_EQ(causes(), Names{"output"});
}

TEST(StallLedger, CoverageEqualsACountOfEveryMillisecond) {
    const int seed = ::testing::UnitTest::GetInstance()->random_seed();
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    std::mt19937_64 random(static_cast<std::uint64_t>(seed));
    Coverage coverage;
    std::vector<char> stalled(2'000'000);
    for (std::uint64_t at = 2000; at < 1'990'000; at += random() % (random() % 9 ? 300 : 9000)) {
        const std::uint64_t from = at - random() % 500;
        const std::uint64_t length = 1 + random() % 400;
        char* const end = std::fill_n(&stalled[from], length, 1);
        const Split window = coverage.add({.at_ns = from * ms, .took_ns = length * ms}, second_ns);
        ASSERT_EQ(total(window) / ms, static_cast<std::uint64_t>(std::count(end - 1000, end, 1)));
    }
    EXPECT_EQ(
        coverage.foreign_ns() / ms, static_cast<std::uint64_t>(std::ranges::count(stalled, 1)));
}

TEST_F(StallRules, WhatWasNotMeasuredNeverPasses) {
    syncs(2);
    stall(device, 100, 2);
    EXPECT_EQ(outcome(), Assessment::vacuous);
    syncs(1000);
    known.untimed = {"io_uring"};
    EXPECT_EQ(outcome(), Assessment::unsupported);
    stall(device, 300);
    EXPECT_EQ(outcome(), Assessment::fail);
    known.not_traced = "no root";
    EXPECT_EQ(outcome(), Assessment::unsupported);
}

TEST_F(StallRules, EachRowGetsTheCauseOfWhatItMeasured) {
    const Rows rows{{"p99"}, {"stall"}, {"pause"}};
    stall(cpu, 20, 100);
    EXPECT_EQ(explain_rows(ledger, ledger.longest[0], known, rows).at(0).checks, Names{"p99"});
    stall(frozen, 900);
    const auto found = explain_rows(ledger, ledger.longest[0], known, rows);
    ASSERT_EQ(found.size(), 2U);
    EXPECT_EQ(found[0].cause, Cause::filesystem);
    EXPECT_EQ(found[0].checks, Names{"stall"});
    EXPECT_EQ(found[1].checks, Names{"p99"});
}

TEST_F(StallRules, ADeviceWhoseQuantilesPassWithoutTheCpuWaitExplainsNone) {
    stall(device, 20, 100);
    EXPECT_EQ(explain_rows(ledger, {}, known, {.frequent = {"p99"}}).size(), 1U);
    EXPECT_TRUE(
        explain_rows(ledger, {}, known, {.frequent = {"p99"}, .device_keeps_up = true}).empty());
}

TEST(StallLedger, ADeviceThatKeptTheLimitIsNotBlamedForWhatCameOnTop) {
    Stall stall{.took_ns = 13 * ms, .split = {8 * ms, 5 * ms}, .slow_ns = 10 * ms};
    EXPECT_EQ(stall.main_wait(), neighbour);
    stall.slow_ns = 8 * ms;
    EXPECT_EQ(stall.main_wait(), device);
}

TEST(StallLedger, StaysBoundedForAYearAndLosesNoTime) {
    const int seed = ::testing::UnitTest::GetInstance()->random_seed();
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    std::mt19937_64 random(static_cast<std::uint64_t>(seed));
    Ledger ledger;
    std::uint64_t added = 0;
    for (std::uint64_t hour = 0; hour < 8760; ++hour) {
        Stall one{.at_ns = hour * 3600 * second_ns, .took_ns = 1 + random() % (9000 * second_ns)};
        added += one.split[random() % waits.size()] = one.took_ns;
        one.user = {std::to_string(hour), "", 1, one.took_ns};
        ledger.add_stall(one);
    }
    std::uint64_t plotted = 0;
    for (const Split& split : ledger.timeline.intervals)
        plotted += total(split);
    EXPECT_EQ(total(ledger.stalled()), added);
    EXPECT_LT(added - plotted, ms); // rounding
    EXPECT_LE(ledger.timeline.intervals.size(), Timeline::intervals_max);
    EXPECT_EQ(ledger.users.size(), Ledger::kept_max);
    EXPECT_EQ(ledger.longest.size(), Ledger::kept_max);
}

TEST(StallEstimate, TellsCausesApartByTheirCounters) {
    const Statistics before{.cpu_wait_ns = {{"1", 0}}, .own_bytes = 0, .disks = {{}}};
    Statistics after = before;
    after.at_ns = second_ns;
    DiskCounters& disk = after.disks[0];
    const auto cause = [&] {
        const auto stall = estimate(before, after, 10 * ms);
        return stall ? info(stall->main_wait()).id : "none";
    };
    disk = {
        .requests = 100, .bytes = 409'600, .writes = 100, .write_ns = 30 * ms, .busy_ns = 30 * ms};
    disk.limits.writes_per_second = 5000;
    EXPECT_STREQ(cause(), "none");
    after.cpu_wait_ns["1"] = 500 * ms;
    EXPECT_STREQ(cause(), "cpu");
    after.throttled_ns = 500 * ms;
    EXPECT_STREQ(cause(), "cpu_quota");
    disk.limits.writes_per_second = 100;
    EXPECT_STREQ(cause(), "io_limit");
    disk.busy_ns = disk.write_ns = 950 * ms;
    EXPECT_STREQ(cause(), "device");
    disk.bytes = 80'000'000;
    EXPECT_STREQ(cause(), "neighbour");
    after.own_bytes = 70'000'000;
    EXPECT_STREQ(cause(), "own_io");
    after.own_bytes.reset();
    EXPECT_STREQ(cause(), "unexplained");
    disk.discard_ns = 900 * ms;
    EXPECT_STREQ(cause(), "discard");
}

} // namespace
} // namespace promtact::gates::stalls::stalls_test
