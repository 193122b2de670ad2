// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every scenario of examples/scenarios that is for Raft passes once, strikes with all its faults
// and reaches what it expects, and twenty seeds of it break nothing.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/raft_sim/protocol.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/check_scenario.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/strategy.hpp>

#include "test_paths.hpp"

namespace promtact::raft_sim {
namespace {

std::vector<std::filesystem::path> raft_scenarios() {
    std::vector<std::filesystem::path> paths;
    for (const auto& entry :
         std::filesystem::directory_iterator(test_source_path("examples/scenarios")))
        if (entry.path().filename().string().starts_with("raft-")) paths.push_back(entry.path());
    std::sort(paths.begin(), paths.end());
    return paths;
}

TEST(RaftScenarios, AreManyAndExpectSomething) {
    EXPECT_GE(raft_scenarios().size(), 20U);
    for (const auto& path : raft_scenarios()) {
        const auto scenario = scenario::load_scenario(path.string());
        ASSERT_TRUE(scenario.has_value()) << path << ": " << scenario.error().context;
        EXPECT_EQ(scenario->protocol, "raft") << path;
        EXPECT_FALSE(scenario->expect.goals.empty()) << path;
        EXPECT_EQ(sim::scenario_problems(protocol(), *scenario, path.string()), "");
    }
}

TEST(RaftScenarios, CountNoMoreMembersThanThereAre) {
    const std::string path = test_source_path("examples/scenarios/raft-preferred-leaders.json");
    auto scenario = scenario::load_scenario(path);
    ASSERT_TRUE(scenario.has_value());
    scenario->settings = {{"preferred", 9}};
    const std::string told = sim::scenario_problems(protocol(), *scenario, path);
    EXPECT_NE(told.find(".json:9:"), std::string::npos) << told;
    EXPECT_NE(told.find("\"preferred\" is 9, but there are 5 nodes"), std::string::npos) << told;
    // One that is made small loses nodes, and keeps its settings.
    EXPECT_TRUE(protocol().problems({.scenario = *scenario}).empty());
}

// Learners 4 to 6 have not answered anybody: a change to them is refused as long as it is tried.
TEST(RaftScenarios, WhatAnOperatorNeverDidIsNoPass) {
    sim::Case run{.scenario = {.name = "refused", .seed = 1, .nodes = 6, .steps = 300}};
    run.scenario.settings = {{"voters", 3}};
    run.scenario.operations = {
        {.word = "replace_explicit",
         .nodes = {NodeId(4), NodeId(5), NodeId(6)},
         .start = Step(60),
         .end = Step(95)},
        {.word = "snapshot", .start = Step(200)}};
    const sim::RunReport report = run_case(protocol(), run);
    EXPECT_EQ(report.operation_counts, (std::vector<std::uint64_t>{0, 1}));
    EXPECT_EQ(report.verdict, engine::Verdict::vacuous);
    EXPECT_EQ(report.text, "operation never taken: replace_explicit [4 5 6] @[60,95)");
    run.scenario.expect.goals = {"a change is refused as no quorum answers"};
    EXPECT_EQ(run_case(protocol(), run).verdict, engine::Verdict::pass);
}

TEST(RaftScenarios, AnOperationWithoutNodesIsDoneToSomebody) {
    sim::Case run{.scenario = {.name = "somebody", .seed = 1, .nodes = 4, .steps = 1500}};
    run.scenario.settings = {{"voters", 3}};
    for (const char* word : {"campaign", "snapshot", "forge", "transfer", "remove", "add"})
        run.scenario.operations.push_back({.word = word, .start = Step(200)});
    const sim::RunReport report = run_case(protocol(), run);
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
    EXPECT_EQ(report.operation_counts, std::vector<std::uint64_t>(6, 1));
}

TEST(RaftScenarios, AChangeThatIsRefusedForGoodIsNoPass) {
    sim::Case run{.scenario = {.name = "nobody left", .seed = 1, .nodes = 3, .steps = 400}};
    run.scenario.operations = {
        {.word = "remove", .nodes = {NodeId(1), NodeId(2), NodeId(3)}, .start = Step(200)}};
    const sim::RunReport report = run_case(protocol(), run);
    EXPECT_EQ(report.verdict, engine::Verdict::vacuous);
    EXPECT_EQ(report.operation_counts, std::vector<std::uint64_t>{0});
}

// Whoever reads what is wrong has the file open, not the options of the core.
TEST(RaftScenarios, WhatMembersRefuseIsSaidInWordsOfTheFile) {
    sim::Case run{.scenario = {.name = "lease", .seed = 1, .nodes = 3, .steps = 10}};
    run.scenario.settings = {{"leaseReads", 1}, {"checkQuorum", 0}};
    const auto problems = protocol().problems(run);
    ASSERT_EQ(problems.size(), 1U);
    EXPECT_EQ(problems[0].member, "settings");
    EXPECT_EQ(problems[0].text.find("raft: leaseReads needs checkQuorum"), 0U) << problems[0].text;
}

TEST(RaftScenarios, APromotionThatReachedNobodyDoesNotBlockElections) {
    auto scenario = scenario::load_scenario(
        test_source_path("examples/scenarios/raft-promotion-deadlock.json"));
    ASSERT_TRUE(scenario.has_value());
    scenario->expect.goals = {"a non-voter is elected"};
    const sim::RunReport report = run_case(protocol(), {.scenario = *scenario});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(RaftScenarios, ACorruptPromotionLosesNoCommittedEntry) {
    const auto scenario =
        scenario::load_scenario(test_source_path("raft/sim/testdata/lost-promotion.json"));
    ASSERT_TRUE(scenario.has_value());
    const sim::RunReport report = run_case(protocol(), {.scenario = *scenario});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(RaftScenarios, RareCorrectRunsRaiseNoAlarm) {
    for (const std::string name : {"replaced-by-older-entries", "late-first-configuration"}) {
        const auto scenario =
            scenario::load_scenario(test_source_path("raft/sim/testdata/" + name + ".json"));
        ASSERT_TRUE(scenario.has_value()) << name;
        const sim::RunReport report = run_case(protocol(), {.scenario = *scenario});
        EXPECT_EQ(report.verdict, engine::Verdict::pass) << name << ": " << report.text;
    }
}

// Users pin these hashes. They were printed by commit 6b73aed; README.md lists the exceptions.
TEST(RaftScenarios, KeepTheirReleasedTraceHashes) {
    std::ifstream pins(test_source_path("raft/sim/testdata/released-traces.txt"));
    std::size_t count = 0;
    for (std::string name, hash; pins >> name >> hash; ++count) {
        const auto scenario =
            scenario::load_scenario(test_source_path("examples/scenarios/" + name));
        ASSERT_TRUE(scenario.has_value()) << name;
        EXPECT_EQ(to_hex(run_case(protocol(), {.scenario = *scenario}).end.trace), hash) << name;
    }
    EXPECT_EQ(count, 55U);
}

TEST(RaftScenarios, TheNemesisReachesRecoveryAndBreaksNothing) {
    const sim::StrategyOptions swarm{.kind = sim::StrategyKind::swarm, .delay_max = 4};
    for (const std::string name : {"swarm", "wal-swarm", "wal-swarm-lost-writes"}) {
        const auto scenario =
            scenario::load_scenario(test_source_path("examples/scenarios/raft-" + name + ".json"));
        ASSERT_TRUE(scenario.has_value());
        std::set<std::string> reached;
        const std::string rare = "a member starts without durable entries";
        for (std::uint64_t seed = 1; seed <= (reached.contains(rare) ? 40U : 400U); ++seed) {
            const sim::RunReport report =
                run_case(protocol(), sim::plan(swarm, *scenario, protocol(), seed));
            EXPECT_TRUE(
                report.verdict == engine::Verdict::pass ||
                report.verdict == engine::Verdict::vacuous)
                << name << ", seed " << seed << ": " << report.text;
            for (const auto& goal : report.goals)
                if (goal.times > 0) reached.insert(goal.sentence);
        }
        EXPECT_TRUE(reached.contains(rare)) << name;
        EXPECT_TRUE(reached.contains("a possible loss is repaired")) << name;
    }
}

TEST(RaftScenarios, PassAndBreakNothingWithOtherSeeds) {
    for (const auto& path : raft_scenarios()) {
        const auto scenario = scenario::load_scenario(path.string());
        ASSERT_TRUE(scenario.has_value()) << path;
        sim::Case run{.scenario = *scenario};
        const sim::RunReport report = run_case(protocol(), run);
        EXPECT_EQ(report.verdict, engine::Verdict::pass) << path << ": " << report.text;
        for (std::uint64_t seed = 1; seed <= 20; ++seed) {
            run.scenario.seed = seed;
            const sim::RunReport other = run_case(protocol(), run);
            const bool good =
                other.verdict == engine::Verdict::pass || other.verdict == engine::Verdict::vacuous;
            EXPECT_TRUE(good) << path << ", seed " << seed << ": " << other.text;
        }
    }
}

} // namespace
} // namespace promtact::raft_sim
