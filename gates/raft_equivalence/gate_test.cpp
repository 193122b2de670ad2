// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "declarations_internal.hpp"
#include "testing/gate_suite.hpp"

namespace promtact::gates {
namespace {

TEST(RaftEquivalenceGate, PassesAndSaysHowMuchAgreed) {
    const auto report = testing_gates::run_body(&run_raft_equivalence);
    ASSERT_TRUE(report);
    EXPECT_EQ(report->verdict, Verdict::pass) << report->reason;
    EXPECT_THAT(report->summary, ::testing::HasSubstr("84 runs"));
}

TEST(RaftEquivalenceGate, ItsControlFailsForTheInjectedReason) {
    const auto report = testing_gates::run_body(&run_raft_equivalence, true);
    ASSERT_TRUE(report);
    EXPECT_EQ(report->verdict, Verdict::fail);
    EXPECT_THAT(report->reason, ::testing::HasSubstr("traces differ"));
}

TEST(RaftEquivalenceGate, IsComplete) {
    testing_gates::expect_complete(raft_equivalence_info);
}

} // namespace
} // namespace promtact::gates
