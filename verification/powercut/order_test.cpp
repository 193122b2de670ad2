// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include <promtact/base/choice.hpp>

#include "confirm/attempts_internal.hpp"
#include "explore/budget_internal.hpp"

namespace promtact::powercut {
namespace order_test {

constexpr Lane tears{Phase::run, Work::tear};
constexpr Lane syncs{Phase::after_failed_sync, Work::failed_sync};

// Groups of two tasks.
struct Groups : std::vector<Group> {
    void add(Lane lane, std::uint64_t site, std::uint64_t kind, std::uint64_t rank = 0) {
        push_back(
            {.lane = lane,
             .key = size(),
             .site = site,
             .kind = site * 100 + kind,
             .rank = rank,
             .tasks = std::vector<Task>(2)});
    }
    [[nodiscard]] std::vector<Group> first(std::size_t count) const {
        Schedule schedule(1);
        schedule.add(*this);
        std::vector<Group> taken;
        while (const auto turn = schedule.take([&](Lane, Depth) { return taken.size() < count; }))
            taken.push_back(*turn->group);
        return taken;
    }
};

TEST(PowercutOrder, EachPhaseGetsItsShareHoweverLargeAnotherIs) {
    const Lane recovery{Phase::recovery, Work::tear};
    Groups groups;
    for (std::uint64_t site = 0; site < 5000; ++site)
        groups.add(site < 4900 ? tears : recovery, site, 0, site);
    const auto taken = groups.first(10 * (tears.share() + recovery.share()));
    EXPECT_EQ(std::ranges::count(taken, recovery, &Group::lane), 10 * recovery.share());
}

TEST(PowercutOrder, CallSitesComeBeforeKindsGroupsAndRepeats) {
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        const ChoiceStream choice(seed, Purpose::crash, 0);
        Groups groups;
        for (std::uint64_t i = 0; i < 600; i += 3) {
            groups.add(
                syncs, 100 / choice.between({i}, 1, 100), choice.below({i + 1}, 4),
                choice.below({i + 2}, 9));
        }
        for (const auto member : {&Group::site, &Group::kind, &Group::key}) {
            std::set<std::uint64_t> left;
            for (const Group& group : groups)
                left.insert(group.*member);
            for (const Group& group : groups.first(left.size()))
                left.erase(group.*member);
            EXPECT_THAT(left, testing::IsEmpty()) << "seed " << seed;
        }
        EXPECT_EQ(groups.first(SIZE_MAX).size(), 2 * groups.size());
    }
}

TEST(PowercutOrder, RecoveryStartsWithWhatOnlyItDoes) {
    const Lane recovery{Phase::recovery, Work::tear};
    Groups groups;
    for (std::uint64_t site = 0; site <= 59; ++site) {
        if (site < 59) groups.add(tears, site, 0);
        groups.add(recovery, site, 0, site);
    }
    EXPECT_EQ(std::ranges::count(groups.first(3), 59U, &Group::site), 1);
}

TEST(PowercutOrder, SlowTasksEndWithTheirAllowanceAndOthersGoOn) {
    Groups groups;
    for (std::uint64_t site = 0; site < 20; ++site) {
        groups.add(tears, site, 0);
        if (site < 10) groups.back().cost = Schedule::allowance / 4;
    }
    EXPECT_EQ(groups.first(SIZE_MAX).size(), 4U + 2 * 10);
}

TEST(PowercutBudget, OnlyAnOverloadedHostRecordsLonger) {
    EXPECT_EQ(recording_grace(0, 2).count(), 0);
    EXPECT_EQ(recording_grace(3, 2).count(), 0);
    EXPECT_EQ(recording_grace(8, 2).count(), 15);
    EXPECT_EQ(recording_grace(500, 2).count(), 55);
}

// How many such tasks the budget allows.
std::uint64_t limit(const Plan& plan, Lane lane, Depth depth, Spent spent = {Stage::last_states}) {
    if (lane.injects_errors()) spent.stage = Stage::errors;
    const Budget budget(plan);
    while (budget.allows(spent, lane, depth))
        spent.errors = spent.syncs = ++spent.states;
    return spent.states;
}

TEST(PowercutBudget, AQuickSearchIsSmallUnlessThePlanSaysOtherwise) {
    EXPECT_EQ(limit({.posix = true, .quick = true}, tears, Depth::call_site), 100U);
    EXPECT_EQ(limit({.posix = true, .quick = true}, syncs, Depth::call_site), 40U);
    EXPECT_EQ(limit({.states = 300, .quick = true}, tears, Depth::call_site), 300U);
    EXPECT_EQ(limit({.write_accept = true, .quick = true}, tears, Depth::call_site), 200U);
    const Plan quick{.quick = true};
    EXPECT_EQ(Budget(quick, state_budget(std::chrono::seconds(1))).states(), 30U);
}

TEST(PowercutBudget, FollowsThePlanAndTheCallSites) {
    using namespace std::chrono_literals;
    const Plan model{.posix = true};
    EXPECT_EQ(limit({.states = 50}, tears, Depth::call_site), 50U);
    EXPECT_EQ(limit({.states = 50}, syncs, Depth::call_site), 20U);
    EXPECT_EQ(limit({}, tears, Depth::repeat), 200U);
    EXPECT_EQ(limit({}, tears, Depth::group), 400U);
    EXPECT_EQ(limit({}, tears, Depth::call_site), 800U);
    EXPECT_EQ(limit(model, tears, Depth::repeat), 2000U);
    EXPECT_EQ(limit(model, syncs, Depth::group), 100U);
    EXPECT_EQ(limit(model, syncs, Depth::call_site), 640U);
    EXPECT_EQ(limit({.survives = {Hazard::posix}}, tears, Depth::repeat), 2000U);
    EXPECT_EQ(limit({.survives = {Hazard::posix}}, syncs, Depth::call_site), 0U);
    EXPECT_EQ(limit({.time = 2s}, tears, Depth::call_site, {.time = 2s}), 0U);
    EXPECT_EQ(limit(model, tears, Depth::repeat, {.stage = Stage::last_states, .time = 1h}), 2000U);
}

TEST(PowercutBudget, FailuresCloseNoOtherPhaseOrRow) {
    Plan plan{.checker = {"c"}, .posix = true};
    Spent spent{.failed = true, .grave = true, .failed_rows = including(Hazard::power_cut)};
    spent.failures[{Phase::run, Hazard::power_cut}] = 10;
    EXPECT_EQ(limit(plan, tears, Depth::call_site, spent), 0U);
    EXPECT_EQ(limit(plan, {Phase::recovery, Work::tear}, Depth::call_site, spent), 100U);
    EXPECT_EQ(limit(plan, {Phase::run, Work::window}, Depth::call_site, spent), 400U);
    EXPECT_EQ(limit(plan, syncs, Depth::call_site, spent), 80U);
    plan.keep_going = true;
    EXPECT_EQ(limit(plan, tears, Depth::repeat, spent), 1900U);
}

TEST(PowercutConfirmation, ThePlanFollowsFromTheCrash) {
    using crash_model::Call;
    crash_model::Recording recording;
    recording.ops = {
        {.call = Call::create, .inode = 2, .directory = 1, .name = "t"},
        {.call = Call::write, .inode = 2, .length = 1, .data = "a"},
        {.call = Call::rename,
         .inode = 2,
         .directory = 1,
         .to_directory = 1,
         .name = "t",
         .to_name = "f"},
        {.call = Call::write, .inode = 2, .length = 1, .data = "b"},
        {.call = Call::sync, .failed = true, .inode = 2, .began = 4, .length = UINT64_MAX},
        {.call = Call::acknowledge}};
    const crash_model::Model model(recording, 512);
    const auto plan = [&](const crash_model::Crash& crash) {
        return confirmation_plan({}, model, crash, block::FileSystem::ext4);
    };
    EXPECT_EQ(plan({2}).size(), 1U);
    EXPECT_EQ(plan({2, {{1}}}).size(), 5U);
    EXPECT_EQ(plan({3, {{1}}}).back().delayed, 2U);
    EXPECT_EQ(plan({4, {{3}}}).back().keep, block::Keep::sectors_512);
    EXPECT_EQ(plan({5}).back().provoke, Attempt::Provoke::flush);
    EXPECT_EQ(plan({5, {{3}}}).back().point, 6U);
}

} // namespace order_test

} // namespace promtact::powercut
