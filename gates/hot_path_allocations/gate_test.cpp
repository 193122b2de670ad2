// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "declarations_internal.hpp"
#include "hot_path_allocations/counting_new.hpp"
#include "testing/gate_suite.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;

class HotPathAllocationsGate : public ::testing::Test {
  protected:
    void SetUp() override {
        if (!allocations()) GTEST_SKIP() << "a sanitizer keeps operator new to itself";
    }
};

TEST_F(HotPathAllocationsGate, PassesAndSaysWhatWasCounted) {
    const auto report = testing_gates::run_body(&run_hot_path_allocations);
    ASSERT_TRUE(report);
    EXPECT_EQ(report->verdict, Verdict::pass) << report->reason;
    EXPECT_THAT(
        report->summary, ::testing::ContainsRegex("^0 allocations in [0-9,]+ heartbeat messages"));
}

TEST_F(HotPathAllocationsGate, ItsControlFailsForTheInjectedReason) {
    const auto report = testing_gates::run_body(&run_hot_path_allocations, true);
    ASSERT_TRUE(report);
    EXPECT_EQ(report->verdict, Verdict::fail);
    EXPECT_THAT(report->reason, HasSubstr("heartbeat messages"));
}

TEST_F(HotPathAllocationsGate, TheCounterCounts) {
    const std::uint64_t before = *allocations();
    const auto one = std::make_unique<int>(1);
    struct alignas(64) Wide {
        int value = 2;
    };
    const auto two = std::make_unique<Wide>();
    const auto three = std::make_unique<int[]>(3);
    EXPECT_EQ(*allocations() - before, 3U) << *one << two->value << three[0];
}

TEST(HotPathAllocationsGateInfo, IsComplete) {
    testing_gates::expect_complete(hot_path_allocations_info);
}

} // namespace
} // namespace promtact::gates
