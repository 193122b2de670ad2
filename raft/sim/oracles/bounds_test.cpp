// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Each bound on progress is seen to be broken: by features of the core that are switched off.
#include <algorithm>

#include <gtest/gtest.h>

#include <promtact/raft_sim/protocol.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/strategy.hpp>

#include "bounds.hpp"
#include "test_paths.hpp"

namespace promtact::raft_sim {
namespace {

sim::Case case_of(const std::string& name, std::vector<Setting> settings) {
    auto scenario = scenario::load_scenario(test_source_path("examples/scenarios/" + name));
    EXPECT_TRUE(scenario.has_value()) << name;
    for (Setting& setting : settings)
        scenario->settings.push_back(std::move(setting));
    return {.scenario = std::move(scenario).value()};
}

/// Property broken by one of the first seeds; empty: none.
std::string broken_by(sim::Case run, std::uint64_t seeds) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        run.scenario.seed = seed;
        const sim::RunReport report = run_case(protocol(), run);
        if (report.stop && report.stop->violation) return report.stop->violation->property;
    }
    return {};
}

TEST(RaftBounds, ADeafLeaderWithoutCheckQuorumEndsAllService) {
    EXPECT_EQ(broken_by(case_of("raft-deaf-for-ever.json", {}), 10), "");
    EXPECT_EQ(
        broken_by(case_of("raft-deaf-for-ever.json", {{"checkQuorum", 0}}), 10),
        "commands are carried out again");
}

TEST(RaftBounds, AMemberMayTakeLongerThanTheBoundToReceiveALargeSnapshot) {
    const auto scenario = scenario::read_scenario(
        R"({"seed": 1, "nodes": 3, "steps": 9000, "dropPermille": 10, "maxDelay": 3,
            "settings": {"chunkBytes": 8}, "workload": {"clients": 6, "keys": 200, "end": 2500},
            "faults": [{"type": "isolate", "nodes": [3], "start": 100, "end": 2000}]})",
        "test");
    ASSERT_TRUE(scenario.has_value()) << scenario.error().context;
    const sim::RunReport report = run_case(protocol(), {.scenario = *scenario});
    EXPECT_EQ(report.verdict, engine::Verdict::pass) << report.text;
    const auto* converged =
        sim::find_property(report.properties, "everybody gets to what was committed");
    ASSERT_NE(converged, nullptr);
    EXPECT_EQ(converged->unchecked, "");
}

TEST(RaftBounds, ARunToTheEndNamesAllThatWasBroken) {
    const sim::Case good = case_of("raft-deaf-for-ever.json", {});
    EXPECT_FALSE(run_case(protocol_to_the_end(), good).stop);
    sim::Case bad = case_of("raft-deaf-for-ever.json", {{"checkQuorum", 0}});
    sim::RunReport report;
    for (bad.scenario.seed = 1; bad.scenario.seed <= 10 && !report.stop; ++bad.scenario.seed)
        report = run_case(protocol_to_the_end(), bad);
    ASSERT_TRUE(report.stop && report.stop->violation);
    EXPECT_EQ(report.end.step.value(), bad.scenario.steps);
    const std::string& all = report.stop->violation->property;
    EXPECT_NE(all.find("commands are carried out again"), std::string::npos) << all;
    for (std::string_view rest = all; !rest.empty();) {
        const std::size_t end = std::min(rest.find(between), rest.size());
        const auto known = properties();
        EXPECT_TRUE(std::binary_search(known.begin(), known.end(), rest.substr(0, end))) << all;
        rest.remove_prefix(std::min(end + between.size(), rest.size()));
    }
}

TEST(RaftBounds, NothingIsOwedWhileFailuresHinderAQuorum) {
    sim::Case run;
    run.scenario = {.name = "split", .seed = 1, .nodes = 4, .steps = 4000};
    run.scenario.faults = {
        {.kind = FaultKind::split,
         .start = Step(1),
         .a = {NodeId(1), NodeId(2)},
         .b = {NodeId(3), NodeId(4)}}};
    EXPECT_EQ(broken_by(run, 5), "");
}

TEST(RaftBounds, DelaysAddUpWhereTheyMeet) {
    const auto late = [](std::uint64_t start, std::uint32_t from) {
        return Fault{
            .kind = FaultKind::delay,
            .start = Step(start),
            .end = Step(start + 100),
            .a = {NodeId(from)},
            .params = DelayParams{.base = {FaultDuration::Unit::steps, 10}}};
    };
    const auto within = [](std::vector<Fault> faults) {
        return Bounds::within({}, {.tick_ns = 1'000'000, .faults = std::move(faults)});
    };
    const std::uint64_t one = within({late(0, 1)});
    Fault by_wall_time = late(0, 1);
    by_wall_time.params = DelayParams{.base = {FaultDuration::Unit::nanoseconds, 10'000'000}};
    EXPECT_EQ(within({by_wall_time}), one);
    EXPECT_GT(one, within({}));
    EXPECT_EQ(within({late(0, 1), late(100, 1)}), one) << "one after the other";
    EXPECT_EQ(within({late(0, 1), late(50, 2)}), one) << "of different senders";
    EXPECT_EQ(within({late(0, 1), late(50, 1)}), within({late(50, 1), late(0, 1)}));
    EXPECT_EQ(within({late(0, 1), late(50, 1)}) - one, one - within({})) << "both at once";
}

// The correct one is not blamed for what a strategy does to its messages.
TEST(RaftBounds, PrioritiesOfLinksAreNotHeldAgainstRaft) {
    for (const char* name : {"raft-quiet.json", "raft-storm.json"}) {
        for (std::uint64_t seed = 1; seed <= 20; ++seed) {
            const sim::Case run = sim::plan(
                {.kind = sim::StrategyKind::pct}, case_of(name, {}).scenario, protocol().abilities,
                seed);
            const sim::RunReport report = run_case(protocol(), run);
            EXPECT_FALSE(report.stop) << name << ", seed " << seed << ": " << report.text;
        }
    }
}

TEST(RaftBounds, ManyMessagesMayWaitForAMemberThatIsPausedForLong) {
    sim::Case run;
    run.scenario = {.name = "pause", .seed = 1, .nodes = 3, .steps = 2600};
    run.scenario.settings = {{"inflight", 1}};
    run.scenario.faults = {
        {.kind = FaultKind::pause, .start = Step(100), .end = Step(2400), .a = {NodeId(1)}}};
    EXPECT_EQ(broken_by(run, 5), "");
}

/// Many clients, and nothing wrong: whatever is owed is there.
std::string
broken_for_a_crowd(std::uint32_t clients, std::uint64_t steps, std::vector<Setting> settings) {
    sim::Case run;
    run.scenario = {.name = "crowd", .seed = 1, .nodes = 3, .steps = steps};
    run.scenario.workload = Workload{.clients = clients, .keys = 100};
    run.scenario.settings = std::move(settings);
    return broken_by(run, 2);
}

TEST(RaftBounds, ALeaderThatIsAlwaysFullServes) {
    EXPECT_EQ(broken_for_a_crowd(50, 1400, {{"uncommittedBytes", 64}}), "");
}

TEST(RaftBounds, ALogGrowsWhileTheRealStoreWritesASnapshot) {
    EXPECT_EQ(
        broken_for_a_crowd(
            200, 300,
            {{"store", 1}, {"snapshotEvery", 10}, {"trailingEntries", 0}, {"syncTicks", 3}}),
        "");
}

TEST(RaftBounds, NothingIsOwedOfDisksThatHang) {
    EXPECT_EQ(broken_for_a_crowd(5, 3000, {{"syncTicks", 50}}), "");
    EXPECT_EQ(broken_for_a_crowd(5, 3000, {{"syncTicks", 100}}), "");
}

TEST(RaftBounds, TheStallLimitIsComparedWithAWholeBatchOfTheWal) {
    sim::Case run;
    run.scenario = {.name = "slow", .seed = 1, .nodes = 3, .steps = 2000};
    run.scenario.settings = {
        {"store", 1}, {"syncTicks", 12}, {"electionTicks", 30}, {"stallTicks", 6}};
    EXPECT_EQ(broken_by(run, 3), "") << "each leader steps down at one of its first writes";

    Settings settings = settings_of(run.scenario);
    settings.raft.stall_ticks = 18; // as in the seed campaign, which must still check progress
    EXPECT_TRUE(Bounds::is_timely(settings, {}));
    settings.raft.stall_ticks = 10;
    EXPECT_FALSE(Bounds::is_timely(settings, {}));
    settings.wal = false;
    EXPECT_TRUE(Bounds::is_timely(settings, {}));
}

TEST(RaftBounds, SettingsThatNoMemberTakesTogetherAreRefused) {
    sim::Case run;
    run.scenario = {.name = "settings", .seed = 1, .nodes = 3, .steps = 10};
    run.scenario.settings = {{"electionTicks", 10}, {"heartbeatTicks", 8}};
    const auto problems = protocol().problems(run);
    ASSERT_EQ(problems.size(), 1U);
    EXPECT_NE(problems[0].text.find("heartbeatTicks is 8, must be 1 to 5"), std::string::npos)
        << problems[0].text;
    run.scenario.settings = {{"leaseReads", 1}, {"checkQuorum", 0}};
    EXPECT_EQ(protocol().problems(run).size(), 1U);
    run.scenario.settings = {{"clockDrift", 900'000}};
    EXPECT_EQ(protocol().problems(run).size(), 1U) << "out of its range";
}

} // namespace
} // namespace promtact::raft_sim
