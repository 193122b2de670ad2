// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/recording.hpp>

#include "shrink/case_edits_internal.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"
#include "testing/chatter.hpp"

#include <paxos/protocol.hpp>

namespace promtact::sim {
namespace recording_test {

using testing::chatter;
using ::testing::HasSubstr;
using testing::quiet;

Case noisy(std::uint64_t seed = 7) {
    Case run{.scenario = quiet(200)};
    run.scenario.seed = seed;
    run.scenario.drop = Ppm(100'000);
    run.scenario.max_delay = {4};
    run.scenario.duplicate = Ppm(50'000);
    run.scenario.propose_every = {17};
    run.scenario.restart_every = {23};
    run.scenario.faults = {
        {.kind = FaultKind::split,
         .start = Step(20),
         .end = Step(60),
         .a = {NodeId(1)},
         .b = {NodeId(2), NodeId(3)}},
        {.kind = FaultKind::loss, .params = LossParams{.probability = Ppm(50'000)}}};
    return run;
}

// GO63: a filter that matches nothing, too.
TEST(Run, T1AFaultThatNeverStruckMakesItVacuous) {
    Case run{.scenario = quiet()};
    run.scenario.faults = {
        {.kind = FaultKind::link, .a = {NodeId(2)}, .b = {NodeId(3)}}}; // 2 never sends
    const RunReport report = run_case(chatter(), run);
    EXPECT_EQ(report.verdict, engine::Verdict::vacuous);
    EXPECT_THAT(report.text, HasSubstr("link [2]->[3]"));
}

TEST(Run, EqualFaultsHaveCountsOfTheirOwn) { // GO63
    Case run{.scenario = quiet()};
    const Fault cut{.kind = FaultKind::link, .end = Step(11), .a = {NodeId(1)}, .b = {NodeId(2)}};
    run.scenario.faults = {cut, cut, cut};
    run.scenario.faults[2].end = Step(6);
    const RunReport report = run_case(chatter(), run);
    EXPECT_EQ(report.fault_counts, (std::vector<std::uint64_t>{10, 10, 5}));
}

TEST(Run, AnUnmetExpectationIsNoPass) {
    Case run{.scenario = quiet()};
    run.scenario.expect.goals = {"numbers arrive"};
    EXPECT_EQ(run_case(chatter(), run).verdict, engine::Verdict::pass);
    run.scenario.expect.goals = {"pigs fly"};
    EXPECT_EQ(run_case(chatter(), run).verdict, engine::Verdict::vacuous);
    run.scenario.expect = {.trace = Digest128{1, 2}};
    const RunReport other = run_case(chatter(), run);
    EXPECT_EQ(other.verdict, engine::Verdict::fail);
    run.scenario.expect.trace = other.end.trace;
    EXPECT_EQ(run_case(chatter(), run).verdict, engine::Verdict::pass);
}

TEST(Recording, IsReadAsItWasWritten) {
    const Recording first = record(chatter(), noisy());
    ASSERT_GT(first.run.fates->size(), 20U);
    ASSERT_GT(first.events.size(), 100U);
    const auto second = read_recording(write_recording(first), "file");
    ASSERT_TRUE(second.has_value()) << second.error().context;
    EXPECT_EQ(second->outcome, first.outcome);
    EXPECT_EQ(second->events, first.events);
    EXPECT_EQ(*second->run.fates, *first.run.fates);
    EXPECT_EQ(second->run.fault_ids, first.run.fault_ids);
    EXPECT_EQ(second->protocol, "chatter");
    EXPECT_FALSE(first_difference(first, *second));
}

TEST(Recording, RunsAgainWithoutItsGenerator) {
    Recording kept = record(chatter(), noisy());
    kept.run.scenario.seed = 12345; // says nothing any more, but for the bursts of faults
    kept.run.scenario.drop = Ppm{};
    kept.run.scenario.max_delay = {};
    kept.run.scenario.duplicate = Ppm{};
    const Recording again = record(chatter(), kept.run);
    EXPECT_EQ(again.outcome.trace, kept.outcome.trace);
    EXPECT_EQ(again.events, kept.events);
}

TEST(Recording, SaysWhereAnotherRunDiffers) {
    const Recording a = record(chatter(), noisy());
    Case other = a.run;
    other.fates->begin()->second = {}; // one message has another fate
    const Recording b = record(chatter(), other);
    const auto difference = first_difference(a, b);
    ASSERT_TRUE(difference);
    EXPECT_THAT(*difference, HasSubstr("event "));
    EXPECT_THAT(*difference, HasSubstr(" | "));
}

TEST(Recording, WordsThatAreNoUtf8MakeNoDifference) {
    Recording recording = record(chatter(), noisy());
    recording.outcome.text = "\xFF went wrong";
    const auto again = read_recording(write_recording(recording), "file");
    ASSERT_TRUE(again.has_value()) << again.error().context;
    EXPECT_FALSE(first_difference(recording, *again).has_value());
}

TEST(Recording, TheWordingOfALinearizabilityViolationMakesNoDifference) {
    Recording before = record(chatter(), noisy());
    before.outcome.property = history_property;
    Recording after = before;
    after.outcome.text = "another explanation";
    EXPECT_FALSE(first_difference(before, after).has_value());
    after.outcome.key = "another key";
    EXPECT_TRUE(first_difference(before, after).has_value());
}

TEST(Recording, WhatIsWrongWithAFileIsSaidWithItsPlace) {
    const std::string good = write_recording(record(chatter(), {.scenario = quiet(3)}));
    for (const auto& [from, to, says] : std::vector<std::array<std::string, 3>>{
             {"promtact.case/1", "promtact.case/9", "schema"},
             {"\"pass\"", "\"good\"", "is no verdict"},
             {"\"events\": [", "\"events\": [[1, 2], ", "7 numbers"},
             {"\"nodes\": 5", "\"nodes\": 500", "nodes"},
             {"\"trace\": \"", "\"trace\": \"x", "hexadecimal"}}) {
        std::string bad = good;
        const std::size_t at = bad.rfind(from);
        ASSERT_NE(at, std::string::npos) << from;
        bad.replace(at, from.size(), to);
        const auto read = read_recording(bad, "file");
        ASSERT_FALSE(read.has_value()) << to;
        EXPECT_THAT(read.error().context, HasSubstr("file:"));
        EXPECT_THAT(read.error().context, HasSubstr(says));
    }
    for (std::size_t size = 0; size <= good.rfind('}'); size += 7)
        EXPECT_FALSE(read_recording(good.substr(0, size), "file").has_value()) << size;
}

TEST(Recording, HoldsMoreFatesThanATreeMayHaveValues) {
    Recording many = record(chatter(), {.scenario = quiet(3)});
    for (std::uint64_t i = 0; i < 210'000; ++i)
        (*many.run.fates)[{NodeId(1), NodeId(2), i}] = {.delay = i + 1};
    const auto read = read_recording(write_recording(many), "file");
    ASSERT_TRUE(read.has_value()) << read.error().context;
    EXPECT_TRUE(read->run.fates == many.run.fates);
}

TEST(Recording, RefusesALargeFileOfAnotherKindEarly) {
    std::string list;
    for (int i = 0; i < 2'000'001; ++i)
        list += "0,";
    // A parser that got to the end of these would report a syntax error.
    for (const auto& [start, says] : std::vector<std::array<std::string, 2>>{
             {"[", "file:1:1: must be an object"},
             {R"({"samples": [)", "more than 2000000 values"},
             {R"({"events": [)", "must be 7 numbers"}}) {
        const auto read = read_recording(start + list, "file");
        ASSERT_FALSE(read.has_value());
        EXPECT_THAT(read.error().context, HasSubstr(says));
        EXPECT_THAT(read.error().context, ::testing::Not(HasSubstr("syntax")));
    }
    const promtact::test_support::TemporaryDirectory folder;
    const std::filesystem::path path = folder.path() / "sparse.json";
    ASSERT_TRUE(
        write_file_atomic(path, write_recording(record(chatter(), {.scenario = quiet(3)}))));
    std::filesystem::resize_file(path, (std::uint64_t{1} << 30) + 1);
    EXPECT_THAT(load_recording(path).error().context, HasSubstr("a case may have 1"));
}

TEST(Recording, ACaseThatIsTruncatedLosesItsLaterFates) {
    const Case whole = record(chatter(), noisy()).run;
    const Step last(whole.scenario.steps / 2);
    const Case half = truncated(whole, last);
    EXPECT_LT(half.fates->size(), whole.fates->size());
    Case with_all = half;
    with_all.fates = whole.fates;
    const RunReport report = run_case(chatter(), half);
    EXPECT_EQ(report.end.trace, run_case(chatter(), with_all).end.trace);
    EXPECT_EQ(report.fates_unmatched, 0U);
}

TEST(Run, AnExampleScenarioRunsOnPaxos) {
    for (const char* name : {"leader-partition", "paxos", "paxos-chaos", "paxos-duel"}) {
        const auto scenario = scenario::load_scenario(
            test_source_path("examples/scenarios/" + std::string(name) + ".json"));
        ASSERT_TRUE(scenario.has_value()) << scenario.error().context;
        const RunReport report = run_case(paxos::protocol(), {.scenario = *scenario});
        EXPECT_EQ(report.verdict, engine::Verdict::pass) << name << ": " << report.text;
    }
}

} // namespace recording_test
} // namespace promtact::sim
