// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/sweep.hpp>

#include "temporary_directory.hpp"
#include "testing/chatter.hpp"

#include <paxos/protocol.hpp>

namespace promtact::sim {
namespace sweep_test {

using testing::chatter;
using ::testing::HasSubstr;
using testing::quiet;

Scenario noisy() {
    Scenario scenario = quiet(100);
    scenario.drop = Ppm(100'000);
    scenario.max_delay = {4};
    scenario.propose_every = {17};
    return scenario;
}

TEST(Sweep, EverySeedIsRunOnceWhateverTheNumberOfProcesses) {
    SweepReport one;
    for (const std::uint32_t jobs : {1U, 3U}) {
        const auto report = sweep(chatter(), noisy(), {.seeds = 500, .jobs = jobs});
        ASSERT_TRUE(report.has_value()) << report.error().context;
        EXPECT_EQ(report->verdict(), engine::Verdict::pass) << report->text();
        EXPECT_EQ(report->done, 500U);
        EXPECT_EQ(report->totals.seeds, 500U);
        EXPECT_EQ(report->totals.steps, 50'000U);
        EXPECT_EQ(report->totals.twins, 32U) << "one in sixteen";
        if (jobs == 1) one = *report;
        EXPECT_EQ(report->totals.deliveries, one.totals.deliveries);
        EXPECT_EQ(report->totals.goals.front().times, one.totals.goals.front().times);
    }
}

/// Fails for one seed in about fifty: when a number is lost that the others need.
Protocol brittle() {
    return paxos::protocol({.adopts_any_value = true});
}
Scenario chaos() {
    return {
        .name = "chaos",
        .nodes = 5,
        .steps = 1500,
        .drop = Ppm(100'000),
        .max_delay = {12},
        .propose_every = {11},
        .restart_every = {37}};
}

TEST(Sweep, TheFirstFailureIsTheLowestSeedThatFails) {
    std::uint64_t lowest = 1;
    while (run_case(brittle(), plan({}, chaos(), brittle().abilities, lowest)).verdict !=
           engine::Verdict::fail)
        ++lowest;
    for (const std::uint32_t jobs : {1U, 2U, 4U}) {
        const auto report =
            sweep(brittle(), chaos(), {.seeds = 5000, .jobs = jobs, .twin_every = 0});
        ASSERT_TRUE(report.has_value());
        EXPECT_EQ(report->verdict(), engine::Verdict::fail);
        ASSERT_FALSE(report->failures.empty());
        EXPECT_EQ(report->failures.front().seed, lowest) << jobs;
        EXPECT_EQ(report->failures.front().outcome.property, "at most one value is chosen");
    }
}

TEST(Sweep, AGoalThatNoSeedReachesMakesItVacuous) {
    Scenario scenario = noisy();
    scenario.drop = Ppm(1'000'000);
    const auto report = sweep(chatter(), scenario, {.seeds = 20});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->verdict(), engine::Verdict::vacuous);
    EXPECT_THAT(report->text(), HasSubstr("numbers arrive"));
}

TEST(Sweep, AProtocolThatEndsItsProcessIsAnErrorWithItsSeed) {
    const auto report = sweep(chatter({.aborts = true}), noisy(), {.seeds = 50, .jobs = 2});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->verdict(), engine::Verdict::error);
    ASSERT_FALSE(report->failures.empty());
    EXPECT_EQ(report->failures.front().seed, 1U);
    EXPECT_TRUE(report->failures.front().ended_process);
    EXPECT_THAT(report->text(), HasSubstr("Aborted"));
    const auto all =
        sweep(chatter({.aborts = true}), noisy(), {.seeds = 12, .jobs = 2, .keep_going = true});
    ASSERT_TRUE(all.has_value());
    EXPECT_EQ(all->failures.size(), 12U) << "each in a process of its own";
}

// A clean exit in the middle of a run is no pass.
TEST(Sweep, AProtocolThatExitsIsAnErrorWithItsSeed) {
    const auto report = sweep(chatter({.exits = true}), noisy(), {.seeds = 50, .jobs = 2});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->verdict(), engine::Verdict::error);
    ASSERT_FALSE(report->failures.empty());
    EXPECT_EQ(report->failures.front().seed, 1U);
    EXPECT_TRUE(report->failures.front().ended_process);
}

TEST(SweepDeathTest, AProtocolThatExitsDoesNotMakeItsProgramPass) {
    EXPECT_EXIT(
        static_cast<void>(run_case(chatter({.exits = true}), {.scenario = noisy()})),
        ::testing::ExitedWithCode(1), "ended its process in the middle of a run");
}

TEST(Sweep, ARunThatNeverEndsIsStuckWithItsSeed) {
    const auto report =
        sweep(chatter({.loops = true}), noisy(), {.seeds = 5, .jobs = 1, .seed_seconds = 1});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->verdict(), engine::Verdict::stuck);
    ASSERT_FALSE(report->failures.empty());
    EXPECT_EQ(report->failures.front().seed, 1U);
    EXPECT_THAT(report->text(), HasSubstr("did not end within 1 s"));
}

// Those that run must not keep the others from being started: that took a minute.
TEST(Sweep, ManyProcessesAreAllStartedBeforeTheyRun) {
    const auto report = sweep(chatter(), noisy(), {.seeds = 400, .jobs = 200});
    ASSERT_TRUE(report) << report.error().context;
    EXPECT_EQ(report->done, 400U);
    EXPECT_EQ(report->verdict(), engine::Verdict::pass);
}

TEST(Sweep, TwinsFindWhatIsNotDeterministic) {
    const auto report = sweep(chatter({.wall_clock = true}), noisy(), {.seeds = 40});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->verdict(), engine::Verdict::error);
    EXPECT_THAT(report->text(), HasSubstr("two runs of one seed differ"));
}

TEST(Sweep, ShardsTogetherAreTheWholeSweep) {
    const auto whole = sweep(chatter(), noisy(), {.seeds = 100, .jobs = 2});
    ASSERT_TRUE(whole.has_value());
    std::vector<SweepReport> parts;
    for (std::uint64_t index = 0; index < 3; ++index) {
        const auto part =
            sweep(chatter(), noisy(), {.seeds = 100, .shard = {.index = index, .of = 3}});
        ASSERT_TRUE(part.has_value());
        parts.push_back(*part);
    }
    const auto sum = merge(parts);
    ASSERT_TRUE(sum.has_value()) << sum.error().context;
    EXPECT_EQ(sum->totals.seeds, 100U);
    EXPECT_EQ(sum->totals.deliveries, whole->totals.deliveries);
    EXPECT_EQ(sum->merged.size(), 3U);
    EXPECT_EQ(sum->verdict(), engine::Verdict::pass);
    const auto two = merge({parts[0], parts[2]});
    ASSERT_TRUE(two.has_value());
    EXPECT_EQ(two->verdict(), engine::Verdict::vacuous);
    EXPECT_THAT(two->text(), HasSubstr("only 2 of 3 shards were given; missing: shard "));
    std::vector<SweepReport> cut = parts; // one was ended before its time
    cut[1].done -= 5;
    const auto most = merge(cut);
    ASSERT_TRUE(most.has_value());
    EXPECT_EQ(most->verdict(), engine::Verdict::vacuous);
    EXPECT_THAT(most->text(), HasSubstr("only 95 of 100 seeds were run"));
    parts[1] = parts[0];
    EXPECT_FALSE(merge(parts).has_value()) << "one shard twice";
}

TEST(Sweep, WhereNearlyAllRunsAreVacuousItIsVacuous) {
    SweepReport report;
    report.totals.seeds = 3000;
    const auto passes = [&report](std::uint64_t count) {
        report.totals.verdicts[static_cast<std::size_t>(engine::Verdict::pass)] = count;
        return report.verdict();
    };
    EXPECT_EQ(passes(300), engine::Verdict::pass);
    EXPECT_EQ(passes(15), engine::Verdict::vacuous);
    EXPECT_EQ(report.text(), "only 15 of 3000 runs were not vacuous, and 10 % are required");
    report.vacuous = {.seed = 7, .text = "goal not reached: a"};
    EXPECT_THAT(
        report.text(), ::testing::EndsWith("; first vacuous seed 0x7: goal not reached: a"));
}

TEST(Sweep, GoesOnWhereItWasInterrupted) {
    const auto whole = sweep(chatter(), noisy(), {.seeds = 2000, .jobs = 2, .twin_every = 0});
    ASSERT_TRUE(whole.has_value());
    SweepOptions options{.seeds = 2000, .jobs = 2, .twin_every = 0};
    SweepReport kept;
    bool stop = false;
    options.checkpoint = [&](const SweepReport& report) {
        kept = report;
        stop = true;
    };
    options.checkpoint_every = std::chrono::milliseconds(1);
    options.interrupted = [&] { return stop; };
    const auto part = sweep(chatter(), noisy(), options);
    ASSERT_TRUE(part.has_value());
    ASSERT_LT(part->done, 2000U);
    EXPECT_EQ(part->done, part->totals.seeds) << "without a gap";
    EXPECT_EQ(kept.done, kept.totals.seeds);
    const test_support::TemporaryDirectory directory;
    const auto path = directory / "file.json";
    for (const SweepReport& from : {kept, *part}) {
        ASSERT_TRUE(write_file_atomic(path, write_sweep(from)).has_value());
        const auto read = load_sweep(path);
        ASSERT_TRUE(read.has_value()) << read.error().context;
        const auto rest =
            sweep(chatter(), noisy(), {.seeds = 2000, .jobs = 2, .twin_every = 0}, &*read);
        ASSERT_TRUE(rest.has_value());
        EXPECT_EQ(rest->done, 2000U);
        EXPECT_EQ(rest->totals.seeds, 2000U);
        EXPECT_EQ(rest->totals.deliveries, whole->totals.deliveries);
        const auto fewer = sweep(chatter(), noisy(), {.seeds = from.done - 1}, &*read);
        ASSERT_FALSE(fewer.has_value()) << "seeds would be counted twice when it goes on";
        EXPECT_THAT(fewer.error().context, ::testing::HasSubstr("were run already"));
    }
}

} // namespace sweep_test
} // namespace promtact::sim
