// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/sim/shrink.hpp>

#include "minimise_internal.hpp"
#include "testing/chatter.hpp"

#include <paxos/protocol.hpp>

namespace promtact::sim {
namespace shrink_test {

using testing::chatter;
using testing::quiet;

bool never() {
    return false;
}

TEST(Minimise, KeepsWhatIsNeededAndNothingElse) {
    std::vector<int> items(100);
    for (int i = 0; i < 100; ++i)
        items[static_cast<std::size_t>(i)] = i;
    std::size_t asked = 0;
    const auto kept = minimise(
        items,
        [&](const std::vector<int>& some) {
            ++asked;
            const auto has = [&](int x) {
                return std::find(some.begin(), some.end(), x) != some.end();
            };
            return has(3) && has(42) && has(97);
        },
        never);
    EXPECT_EQ(kept, (std::vector<int>{3, 42, 97}));
    EXPECT_LT(asked, 200U);
    EXPECT_TRUE(minimise(
                    items, [](const std::vector<int>&) { return true; }, never)
                    .empty());
    EXPECT_EQ(
        minimise(
            items, [](const std::vector<int>&) { return false; }, never),
        items);
}

TEST(Minimise, WhatIsNeededMayLieFarApart) {
    std::vector<std::size_t> items(2000);
    for (std::size_t i = 0; i < items.size(); ++i)
        items[i] = i;
    std::size_t asked = 0;
    const auto needed = [](std::size_t item) { return item % 100 == 37; };
    const auto kept = minimise(
        items,
        [&](const std::vector<std::size_t>& some) {
            ++asked;
            return std::count_if(some.begin(), some.end(), needed) == 20;
        },
        never);
    EXPECT_EQ(kept.size(), 20U);
    EXPECT_LT(asked, 700U) << "each of them costs about one question for every halving";
}

TEST(Minimise, AsksNothingMoreOnceItIsOver) {
    std::size_t asked = 0;
    const auto kept = minimise(
        std::vector<int>(10'000, 1),
        [&](const std::vector<int>& some) { return ++asked < 3 && !some.empty(); },
        [&] { return asked >= 5; });
    EXPECT_EQ(asked, 5U);
    EXPECT_LT(kept.size(), 10'000U);
}

Case failing() {
    Case run{.scenario = quiet(400)};
    run.scenario.drop = Ppm(100'000);
    run.scenario.max_delay = {6};
    run.scenario.duplicate = Ppm(50'000);
    run.scenario.propose_every = {17};
    run.scenario.restart_every = {23};
    for (std::uint64_t at = 20; at < 100; at += 20) {
        run.scenario.faults.push_back(
            {.kind = FaultKind::isolate, .start = Step(at), .end = Step(at + 9), .a = {NodeId(3)}});
    }
    return run;
}

TEST(Shrink, ReducesFaultsNodesStepsAndFates) {
    const Protocol protocol = chatter({.limit = 450});
    const ShrinkReport report = shrink(protocol, failing());
    EXPECT_TRUE(report.finished);
    EXPECT_EQ(report.small.outcome.property, "no number is above the limit");
    EXPECT_EQ(report.before.faults, 4U);
    EXPECT_EQ(report.after.faults, 0U);
    EXPECT_EQ(report.after.fates, 0U);
    EXPECT_EQ(report.after.restarts, 0U);
    EXPECT_EQ(report.after.nodes, 1U);
    EXPECT_LE(report.after.steps, report.before.steps);
    EXPECT_EQ(report.after.commands, 4U) << "fewer do not reach the limit in these steps";
    // And what is small fails by itself, in the same way.
    const RunReport again = run_case(protocol, report.small.run);
    EXPECT_TRUE(same_failure(outcome_of(again), report.small.outcome));
    EXPECT_EQ(again.end.trace, report.small.outcome.trace);
}

TEST(Shrink, ReducesCommandsAndKeepsTheRestartsThatAreNeeded) {
    const ShrinkReport report = shrink(chatter({.crashes_max = 2}), failing());
    EXPECT_EQ(report.small.outcome.property, "few crashes");
    EXPECT_EQ(report.before.commands, 4U);
    EXPECT_EQ(report.after.commands, 0U);
    EXPECT_EQ(report.before.restarts, 3U);
    EXPECT_EQ(report.after.restarts + report.after.faults, 3U) << "as faults of their own";
}

// T7: another failure on the way is not taken for the one that is made small.
TEST(Shrink, T7StaysWithTheFailureItWasGiven) {
    Parts<testing::Chatter> parts;
    parts.make = [](const Scenario& scenario) {
        return std::make_unique<testing::Chatter>(scenario.nodes, testing::ChatterMistakes{});
    };
    parts.prepare = [](Parts<testing::Chatter>::Engine& engine, testing::Chatter& cluster) {
        // With crashes one property breaks, without them at the same step another one.
        engine.watch("crashed early", [&]() -> std::optional<engine::Broken> {
            if (cluster.highest < 30 || cluster.crashes == 0) return std::nullopt;
            return engine::Broken{.text = "x", .key = "a"};
        });
        engine.watch("never crashed", [&]() -> std::optional<engine::Broken> {
            if (cluster.highest < 30 || cluster.crashes > 0) return std::nullopt;
            return engine::Broken{.text = "x", .key = "a"};
        });
    };
    const Protocol protocol = promtact::sim::protocol<testing::Chatter>("two", std::move(parts));
    Case run{.scenario = quiet(100)};
    run.scenario.restart_every = {10};
    const ShrinkReport report = shrink(protocol, run);
    EXPECT_EQ(report.small.outcome.property, "crashed early");
    EXPECT_EQ(report.after.restarts + report.after.faults, 1U) << "one is needed";
}

/// Broken when the cluster is like this at step 50.
Protocol broken_when(bool (*like_this)(testing::Chatter& cluster)) {
    Parts<testing::Chatter> parts;
    parts.make = [](const Scenario& scenario) {
        return std::make_unique<testing::Chatter>(scenario.nodes, testing::ChatterMistakes{});
    };
    parts.prepare = [like_this](Parts<testing::Chatter>::Engine& engine, auto& cluster) {
        engine.watch("as it should be", [&, like_this]() -> std::optional<engine::Broken> {
            if (engine.now() < Step(50) || !like_this(cluster)) return std::nullopt;
            return engine::Broken{.text = "x", .key = "a"};
        });
    };
    return promtact::sim::protocol<testing::Chatter>("watched", std::move(parts));
}

/// Node 2 has not heard the first number, and nodes 1 and 3 heard as many.
bool is_uneven(testing::Chatter& cluster) {
    return std::as_const(cluster).nodes().size() >= 3 && cluster.heard[NodeId(2)].count(1) == 0 &&
           cluster.heard[NodeId(1)].size() == cluster.heard[NodeId(3)].size();
}

TEST(Shrink, LeavesOutPairsThatOnlyMakeUpForEachOther) {
    Case run{.scenario = quiet(60)};
    run.fates.emplace();
    const engine::Fate lost{.lost = {engine::Cause::editor}};
    const auto fate = [](std::uint32_t to, std::uint64_t step) {
        return engine::FateKey{NodeId(1), NodeId(to), ChoicePosition::at(step, 0).value};
    };
    run.fates->insert({fate(1, 7), lost});
    run.fates->insert({fate(3, 9), lost});
    run.fates->insert({fate(2, 1), lost});
    const ShrinkReport report = shrink(broken_when(is_uneven), run);
    EXPECT_EQ(report.before.fates, 3U);
    EXPECT_EQ(report.after.fates, 1U);
}

TEST(Shrink, OneCutTakesThePlaceOfWhatWasLostUnderIt) {
    Case run{.scenario = quiet(60)};
    run.fates.emplace();
    for (std::uint64_t step = 1; step <= 50; ++step) {
        run.fates->insert(
            {{NodeId(1), NodeId(2), ChoicePosition::at(step, 0).value},
             engine::Fate{.lost = {engine::Cause::editor}}});
    }
    const ShrinkReport report = shrink(
        broken_when([](testing::Chatter& cluster) {
            return std::as_const(cluster).nodes().size() >= 2 && cluster.heard[NodeId(2)].empty();
        }),
        run);
    EXPECT_EQ(report.before.fates, 50U);
    EXPECT_EQ(report.after.fates, 0U);
    ASSERT_EQ(report.after.faults, 1U);
    EXPECT_EQ(report.small.run.scenario.faults.front().kind, FaultKind::isolate);
}

TEST(Shrink, AMessageThatIsLateIsLostInstead) {
    Case run{.scenario = quiet(60)};
    run.fates.emplace();
    run.fates->insert(
        {{NodeId(1), NodeId(2), ChoicePosition::at(1, 0).value}, engine::Fate{.delay = 55}});
    const ShrinkReport report = shrink(broken_when(is_uneven), run);
    ASSERT_EQ(report.after.fates, 1U);
    EXPECT_TRUE(report.small.run.fates->begin()->second.is_lost());
}

/// Node 3 missed the numbers 1, 20 and 40 and not those between them; or node 2 missed any alone.
bool is_gappy(testing::Chatter& cluster) {
    if (std::as_const(cluster).nodes().size() < 3) return false;
    const auto& two = cluster.heard[NodeId(2)];
    const auto& three = cluster.heard[NodeId(3)];
    const auto missed = [&three](std::uint64_t number) { return three.count(number) == 0; };
    return !std::includes(two.begin(), two.end(), three.begin(), three.end()) ||
           (missed(1) && !missed(10) && missed(20) && !missed(30) && missed(40));
}

TEST(Shrink, LooksNearASmallCaseForOneThatIsNoPartOfIt) {
    Case run{.scenario = quiet(60)};
    run.fates.emplace();
    for (const std::uint64_t step : {1U, 20U, 40U}) {
        run.fates->insert(
            {{NodeId(1), NodeId(3), ChoicePosition::at(step, 0).value},
             engine::Fate{.lost = {engine::Cause::editor}}});
    }
    const Protocol protocol = broken_when(is_gappy);
    const ShrinkReport small = shrink(protocol, run);
    EXPECT_EQ(small.after.fates, 3U) << "none of them can be left out";
    const ShrinkReport smaller = shrink_near(protocol, small, 0, {});
    EXPECT_EQ(smaller.after.weight(), 1U);
    EXPECT_EQ(smaller.before, small.before);
    const RunReport again = run_case(protocol, smaller.small.run);
    EXPECT_TRUE(same_failure(outcome_of(again), small.small.outcome));
    const ShrinkReport none = shrink_near(protocol, small, 0, {.runs_max = small.runs});
    EXPECT_EQ(none.after, small.after) << "nothing is left to spend";
}

/// What breaks it is that a fault is still to come.
TEST(Shrink, KeepsFaultsThatNeverHappenWhenTheFailureNeedsThem) {
    Parts<testing::Chatter> parts;
    parts.make = [](const Scenario& scenario) {
        return std::make_unique<testing::Chatter>(scenario.nodes, testing::ChatterMistakes{});
    };
    parts.prepare = [](Parts<testing::Chatter>::Engine& engine, auto&) {
        engine.watch("as it should be", [&engine]() -> std::optional<engine::Broken> {
            const auto& faults = engine.config().faults;
            if (engine.now() < Step(20) || faults.empty() || faults.back().start <= engine.now())
                return std::nullopt;
            return engine::Broken{.text = "x", .key = "a"};
        });
    };
    const Protocol protocol = promtact::sim::protocol<testing::Chatter>("plans", std::move(parts));
    Case run{.scenario = quiet(60)};
    run.scenario.faults = {
        {.kind = FaultKind::isolate, .start = Step(50), .end = Step(55), .a = {NodeId(1)}}};
    const ShrinkReport small = shrink_near(protocol, shrink(protocol, run), 0, {.runs_max = 500});
    EXPECT_EQ(small.after.faults, 1U);
    const RunReport again = run_case(protocol, small.small.run);
    EXPECT_TRUE(same_failure(outcome_of(again), small.small.outcome));
    EXPECT_EQ(again.verdict, engine::Verdict::fail);
}

TEST(Shrink, EndsWhenItsRunsAreSpent) {
    const ShrinkReport report = shrink(chatter({.limit = 450}), failing(), {.runs_max = 10});
    EXPECT_FALSE(report.finished);
    EXPECT_LE(report.runs, 12U);
    EXPECT_EQ(report.small.outcome.property, "no number is above the limit");
}

TEST(Shrink, WhatIsLeftHalfWayCanBeReadAgain) {
    for (const std::uint64_t runs : {1U, 3U, 9U}) {
        const ShrinkReport report =
            shrink(chatter({.crashes_max = 0}), failing(), {.runs_max = runs});
        const auto again = read_recording(write_recording(report.small), "small");
        EXPECT_TRUE(again.has_value()) << again.error().context;
    }
}

TEST(Shrink, EndsWhenItIsToldToAndKeepsWhatItHas) {
    std::uint64_t asked = 0;
    ShrinkOptions options;
    options.give_up = [&asked](unsigned) { return ++asked > 8; };
    const ShrinkReport report = shrink(chatter({.limit = 450}), failing(), options);
    EXPECT_FALSE(report.finished);
    EXPECT_LE(report.runs, 12U);
    EXPECT_LT(report.after.weight(), report.before.weight());
    EXPECT_EQ(report.small.outcome.property, "no number is above the limit");
}

TEST(Shrink, APaxosFailureBecomesAShortStory) {
    const Protocol protocol = paxos::protocol({.promise_not_durable = true});
    Case run{.scenario = {.name = "x1", .nodes = 5, .steps = 2500}};
    run.scenario.max_delay = {12};
    run.scenario.drop = Ppm(100'000);
    run.scenario.propose_every = {11};
    run.scenario.restart_every = {37};
    RunReport report;
    do {
        ++run.scenario.seed;
        report = run_case(protocol, run);
    } while (report.verdict != engine::Verdict::fail && run.scenario.seed < 100);
    ASSERT_EQ(report.verdict, engine::Verdict::fail);
    const ShrinkReport small = shrink(protocol, run);
    EXPECT_EQ(small.small.outcome.property, report.stop->violation->property);
    EXPECT_EQ(small.after.restarts + small.after.faults, 1U) << "one crash forgets the promise";
    EXPECT_LE(small.after.commands, 2U);
    EXPECT_LE(small.small.events.size(), 40U);
}

} // namespace shrink_test
} // namespace promtact::sim
