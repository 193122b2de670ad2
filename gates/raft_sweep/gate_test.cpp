// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "declarations_internal.hpp"
#include "testing/gate_suite.hpp"

namespace promtact::gates {
namespace {

TEST(RaftSweepGate, PassesAndSaysHowMuchWasRun) {
    const auto report = testing_gates::run_body(&run_raft_sweep);
    ASSERT_TRUE(report);
    EXPECT_EQ(report->verdict, Verdict::pass) << report->reason;
    EXPECT_THAT(report->summary, ::testing::HasSubstr("400 seeds"));
    EXPECT_THAT(report->summary, ::testing::ContainsRegex("; [1-9][0-9]* long runs recovered"));
}

TEST(RaftSweepGate, ItsControlFailsForTheInjectedReason) {
    const auto report = testing_gates::run_body(&run_raft_sweep, true);
    ASSERT_TRUE(report);
    EXPECT_EQ(report->verdict, Verdict::fail);
    EXPECT_THAT(report->reason, ::testing::HasSubstr("seed 0x"));
}

TEST(RaftSweepGate, IsComplete) {
    testing_gates::expect_complete(raft_sweep_info);
}

} // namespace
} // namespace promtact::gates
