// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/service_sim/protocol.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/strategy.hpp>

#include "test_paths.hpp"

namespace promtact::service_sim {
namespace service_sim_test {

Scenario example(const std::string& name) {
    return *scenario::load_scenario(test_source_path("examples/scenarios/" + name));
}

sim::Case drawn(std::uint64_t seed, const std::string& name = "service-swarm.json") {
    const sim::StrategyOptions swarm{.kind = sim::StrategyKind::swarm, .faults = 3};
    return sim::plan(swarm, example(name), protocol(), seed);
}

TEST(ServiceSim, SurvivesAWipeAPowerCutAndARestore) {
    const sim::RunReport report = sim::run_case(protocol(), {example("service-operations.json")});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
    EXPECT_GT(report.requests.answered, 200U);
}

TEST(ServiceSim, KeepsItsPromisesUnderDrawnIncidents) {
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        const sim::RunReport report = sim::run_case(protocol(), drawn(seed));
        EXPECT_EQ(report.verdict, engine::Verdict::pass) << "seed " << seed << ": " << report.text;
    }
}

TEST(ServiceSim, WritesTimeOutAndAreRetriedWhileEveryDiskIsSlow) {
    Scenario scenario = example("service-swarm.json");
    scenario.steps = 2000;
    scenario.nodes = 3;
    std::erase_if(scenario.settings, [](const auto& one) { return one.name == "varied"; });
    scenario.expect.goals = {"a write times out at the leader", "a retry gets the stored answer"};
    const DiskParams slow{DiskFault::slow, Ppm(Ppm::one), {FaultDuration::Unit::steps, 90}};
    scenario.faults = {
        {FaultKind::disk, Step(400), Step(1000), {NodeId(1), NodeId(2), NodeId(3)}, {}, slow}};
    const sim::RunReport report = sim::run_case(protocol(), {scenario});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(ServiceSim, ALeaderTransfersLeadershipIfItsDiskStallsOftenAndOnlyThen) {
    const auto run = [](std::uint64_t period) {
        Scenario scenario = example("service-operations.json"); // the sole founder leads
        scenario.operations.clear();
        scenario.faults.clear();
        scenario.expect.goals = {"a leader with a slow disk transfers leadership"};
        const DiskParams stall{DiskFault::slow, Ppm(Ppm::one), {FaultDuration::Unit::steps, 60}};
        for (std::uint64_t n = 0; n < 4; ++n) {
            const std::uint64_t at = 600 + n * period;
            scenario.faults.push_back(
                {FaultKind::disk, Step(at), Step(at + 30), {NodeId(1)}, {}, stall});
        }
        return sim::run_case(protocol(), {scenario});
    };
    const sim::RunReport often = run(150);
    EXPECT_EQ(often.verdict, engine::Verdict::pass) << often.text;
    const sim::RunReport seldom = run(600);
    EXPECT_EQ(seldom.verdict, engine::Verdict::vacuous) << seldom.text;
}

TEST(ServiceSim, ALeaderIsNotReadyWhileNoFollowerCanStoreItsEntries) {
    Scenario scenario = example("service-operations.json");
    scenario.steps = 2400;
    scenario.operations.clear();
    scenario.expect.goals = {"a leader that cannot commit is not ready"};
    const DiskParams hang{DiskFault::slow, Ppm(Ppm::one), {FaultDuration::Unit::steps, 300}};
    scenario.faults = {
        {FaultKind::disk, Step(600), Step(700), {NodeId(2), NodeId(3), NodeId(4)}, {}, hang}};
    const sim::RunReport report = sim::run_case(protocol(), {scenario});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(ServiceSim, ARunDependsOnItsSeedAlone) {
    const sim::RunReport first = sim::run_case(protocol(), drawn(3));
    EXPECT_FALSE(first.read_host);
    EXPECT_EQ(first.end.trace, sim::run_case(protocol(), drawn(3)).end.trace);
    EXPECT_NE(first.end.trace, sim::run_case(protocol(), drawn(4)).end.trace);
}

/// The limit that docs/service/operations.md states for a file without "founded".
TEST(ServiceSim, FindsTheSecondClusterOfAnIsolatedWipedFounder) {
    Scenario scenario = example("service-operations.json");
    scenario.operations.resize(1);
    scenario.expect = {};
    scenario.steps = 5000;
    scenario.faults = {{FaultKind::isolate, Step(500), Step(4000), {NodeId(1)}}};
    scenario.settings.push_back({"founded", 1});
    EXPECT_EQ(sim::run_case(protocol(), {scenario}).verdict, engine::Verdict::pass);
    scenario.settings.back().value = 0;
    // With some seeds the operator reuses the founder's machine in time.
    while (scenario.seed < 8 &&
           sim::run_case(protocol(), {scenario}).verdict != engine::Verdict::fail)
        ++scenario.seed;
    EXPECT_LT(scenario.seed, 8U);
}

TEST(ServiceSim, AVoterNoticesTheWipeOfAMemberThatItNeverMet) {
    sim::Case run{example("service-wiped-newcomer.json")};
    for (run.scenario.seed = 1; run.scenario.seed <= 10; ++run.scenario.seed) {
        const sim::RunReport report = sim::run_case(protocol(), run);
        EXPECT_FALSE(report.stop) << "seed " << run.scenario.seed << ": " << report.text;
    }
}

/// The flipped snapshot comes back to a rebuilt store whose log needs none.
TEST(ServiceSim, AMemberStartsWithNothingButADamagedSnapshot) {
    Scenario scenario = example("service-operations.json");
    scenario.steps = 2000;
    scenario.faults = {{FaultKind::isolate, Step(900), Step(1300), {NodeId(2)}}};
    scenario.expect.goals = {"a damaged store is rebuilt"};
    scenario.operations.clear();
    for (const char* word : {"flipSnapshot", "mislay"})
        scenario.operations.push_back({word, {NodeId(2)}, Step(1000), Step(1200)});
    scenario.settings = {{"founders", 1}, {"snapshotEntries", 60}};
    const sim::RunReport report = sim::run_case(protocol(), {scenario});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(ServiceSim, SurvivesClonesSwapsFailingCallsAndDamageToSeveralMembers) {
    const sim::RunReport report = sim::run_case(protocol(), {example("service-copies.json")});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(ServiceSim, SurvivesTidiedDirectoriesAndARollback) {
    sim::Case run{example("service-copies.json")};
    Scenario& scenario = run.scenario;
    scenario.operations.clear();
    std::uint64_t step = 200;
    for (int round = 0; round < 4; ++round) {
        for (const char* word : {"deleteFile", "linkFile", "replaceFile"})
            scenario.operations.push_back({word, {}, Step(step += 80), Step(1500)});
    }
    scenario.operations.push_back({"rollback", {}, Step(1800), Step(2600)});
    scenario.expect.goals = {
        "a segment without data is deleted, linked or replaced",
        "a member learns that it was rolled back"};
    const sim::RunReport report = sim::run_case(protocol(), run);
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
}

TEST(ServiceSim, KeepsOneHistoryUnderDrawnRewinds) {
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        const sim::RunReport report = sim::run_case(protocol(), drawn(seed, "service-rewind.json"));
        EXPECT_EQ(report.verdict, engine::Verdict::pass) << "seed " << seed << ": " << report.text;
    }
}

TEST(ServiceSim, RefusesWhatItCannotSimulate) {
    sim::Case run{example("service-operations.json")};
    EXPECT_TRUE(protocol().problems(run).empty());
    run.scenario.faults.push_back(
        {FaultKind::disk, Step(1), Step(2), {NodeId(1)}, {}, DiskParams{DiskFault::bitrot}});
    EXPECT_EQ(protocol().problems(run).size(), 1U);
    run.scenario.faults.pop_back();
    run.scenario.tick_ns = 0;
    EXPECT_EQ(protocol().problems(run).size(), 1U);
}

} // namespace service_sim_test
} // namespace promtact::service_sim
