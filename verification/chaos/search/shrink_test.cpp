// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <gtest/gtest.h>

#include "fake_system.hpp"
#include "shrink_internal.hpp"
#include "trials_internal.hpp"

namespace promtact::chaos {
namespace shrink_test {

constexpr std::uint64_t second_ns = 1'000'000'000;

// Fault n is an episode of its own, and crashes node n for 8 s.
Schedule faults_up_to(std::uint32_t count) {
    Schedule schedule;
    for (std::uint32_t node = 1; node <= count; ++node) {
        schedule.items.push_back(
            {.fault = {.kind = FaultKind::crash, .start = Step(100 * node), .a = {NodeId(node)}},
             .timing = {.name = std::to_string(node), .length_ns = 8 * second_ns},
             .slot_begin = 100 * node,
             .slot_end = 100 * node + 100});
    }
    return schedule;
}

bool has(const Schedule& schedule, std::uint64_t node, std::uint64_t seconds = 8) {
    return std::ranges::any_of(schedule.items, [&](const Item& one) {
        return one.fault.a[0].value() == node && one.timing.length_ns >= seconds * second_ns;
    });
}

Schedule
shrunk(Schedule best, const std::function<bool(const Schedule&)>& fails, ShrinkHooks hooks = {}) {
    hooks.first_failing = [&](std::span<const Schedule> all) {
        CandidateResults results;
        while (results.passed.size() < all.size() && !fails(all[results.passed.size()]))
            results.passed.push_back(results.passed.size());
        if (results.passed.size() < all.size()) results.failed = results.passed.size();
        return results;
    };
    hooks.always_fails = [&](const Schedule& one, std::uint64_t runs) {
        return std::ranges::all_of(std::vector(runs, one), fails);
    };
    hooks.accepted = [&](const Schedule& one) { best = one; };
    shrink_schedule(best, 90, hooks);
    return best;
}

TEST(ChaosShrink, KeepsExactlyTheFaultsThatAreNeeded) {
    for (std::uint64_t first = 1; first <= 7; ++first) {
        for (std::uint64_t second = first; second <= 7; ++second) {
            const auto fails = [&](const Schedule& one) {
                return has(one, first) && has(one, second);
            };
            const Schedule best = shrunk(faults_up_to(7), fails);
            EXPECT_TRUE(fails(best));
            EXPECT_EQ(best.items.size(), first == second ? 1U : 2U);
            EXPECT_EQ(best.end(), 30 + 100 * best.items.size());
        }
    }
}

TEST(ChaosShrink, RemovesAFaultWithTheOneThatItWaitsFor) {
    Schedule all = faults_up_to(4);
    all.items[1].timing.on = Trigger{EventKind::end, "1"};
    all.items[2].timing.on = Trigger{EventKind::end, "2"};
    all.items[3].timing.on = Trigger{EventKind::end, "an action"};
    const auto fails = [](const Schedule& one) { return has(one, 2) && has(one, 4); };
    const std::vector<JsonValue> saved = shrunk(all, fails).to_json(false);
    ASSERT_EQ(saved.size(), 3U);
    EXPECT_NE(saved[0].find("name"), nullptr);
    EXPECT_EQ(saved[1].find("name"), nullptr);
    EXPECT_EQ(shrunk(all, fails, {.observed = {{"2", faults_up_to(2).items[1]}}}).items.size(), 2U);
}

TEST(ChaosShrink, StartsFromTheEpisodeThatTheEvidenceNames) {
    int runs = 0;
    const auto fails = [&](const Schedule& one) { return ++runs <= 2 && has(one, 5); };
    EXPECT_EQ(shrunk(faults_up_to(6), fails, {.suspects = {4, 3}}).items.size(), 1U);
}

TEST(ChaosShrink, TheLastFaultsBeforeTheEvidenceTakeOneRunEach) {
    for (std::size_t needed = 1; needed <= 3; ++needed) {
        std::size_t runs = 0;
        const auto fails = [&](const Schedule& one) {
            EXPECT_FALSE(has(one, 10));
            return ++runs <= needed && has(one, 9) && has(one, 10 - needed);
        };
        const Schedule best = shrunk(
            faults_up_to(15), fails, {.suspects = {8, 7, 6, 5, 4, 3, 2, 1, 0}, .cut_step = 950});
        EXPECT_EQ(best.items.size(), needed);
        EXPECT_EQ(best.steps_max, 950U);
    }
}

TEST(ChaosShrink, AddsJobsOnlyOnAHostWithSpareTimeAndMemory) {
    const HostUse before{0, 0, 1000};
    EXPECT_EQ(jobs_that_fit(2, 2, before, {10, 100, 950}), 4U);
    EXPECT_EQ(jobs_that_fit(2, 2, before, {50, 100, 950}), 3U);
    EXPECT_EQ(jobs_that_fit(2, 2, before, {99, 100, 950}), 2U);
    EXPECT_EQ(jobs_that_fit(2, 2, before, {10, 100, 600}), 2U);
    EXPECT_EQ(jobs_that_fit(1, 1, before, {10, 100, 950}), 1U);
    EXPECT_EQ(jobs_that_fit(2, 2, {}, {}), 2U);
    EXPECT_EQ(jobs_that_fit(2, 4, before, {10, 100, 950}), 4U);
    EXPECT_EQ(jobs_that_fit(2, 4, before, {99, 100, 950}), 3U);
}

TEST(ChaosShrink, AddsNoJobsInAContainerThatIsHalfFull) {
    testing::FakeSystem host;
    host.write("proc/meminfo", "MemAvailable: 64000000 kB\n");
    host.mounts("1 1 0:1 / " + host.roots().sys + " rw - cgroup2 none rw\n");
    host.write("proc/self/cgroup", "0::/job\n");
    host.write("sys/job/cgroup.procs", "");
    host.write("sys/job/memory.max", "2048000\n");
    const std::uint64_t before = HostUse::now(host.roots()).available_kib;
    host.write("sys/job/memory.stat", "anon 1024000\n");
    const std::uint64_t after = HostUse::now(host.roots()).available_kib;
    EXPECT_EQ(before, 2000U);
    EXPECT_EQ(after, 1000U);
    EXPECT_EQ(jobs_that_fit(2, 2, {0, 0, before}, {10, 100, after}), 2U);
}

TEST(ChaosShrink, FindsThatNoFaultIsNeeded) {
    EXPECT_TRUE(shrunk(faults_up_to(4), [](const Schedule&) { return true; }).items.empty());
}

TEST(ChaosShrink, ShortensAFaultOnlyWhileItAlwaysFails) {
    int toss = 0;
    const auto fails = [&](const Schedule& one) {
        return has(one, 1, 4) || (has(one, 1, 2) && ++toss % 3 != 0);
    };
    EXPECT_EQ(shrunk(faults_up_to(1), fails).items.at(0).timing.length_ns, 4 * second_ns);
}

TEST(ChaosShrink, CopesWithAFailureInEveryOtherRun) {
    int toss = 0;
    const Schedule best = shrunk(
        faults_up_to(6), [&](const Schedule& one) { return has(one, 5) && ++toss % 2 == 0; });
    EXPECT_EQ(best.items.size(), 1U);
    EXPECT_TRUE(has(best, 5));
}

TEST(ChaosShrink, ARaceInAnyEpisodeGetsSeveralTries) {
    const auto recurring = [](Schedule one) {
        if (one.items.size() != 1) return std::optional<Schedule>();
        one.items[0].timing.times = 8;
        one.items[0].timing.every_ns = 10 * second_ns;
        return std::optional(one);
    };
    for (std::uint64_t node = 1; node <= 5; ++node) {
        const auto fails = [&](const Schedule& one) {
            return has(one, node) && one.items[0].timing.times == 8;
        };
        const ShrinkHooks hooks{.suspects = {4, 3, 2, 1, 0}, .recurring = recurring};
        EXPECT_TRUE(fails(shrunk(faults_up_to(5), fails, hooks))) << node;
    }
}

TEST(ChaosShrink, OneLuckyRunIsNotEnough) {
    int runs = 0;
    EXPECT_EQ(
        shrunk(faults_up_to(3), [&](const Schedule&) { return ++runs == 1; }).items.size(), 3U);
}

} // namespace shrink_test
} // namespace promtact::chaos
