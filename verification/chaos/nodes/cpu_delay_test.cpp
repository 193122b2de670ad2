// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include "cpu_delay_internal.hpp"

namespace promtact::chaos::cpu_delay_test {

using namespace std::chrono_literals;

TEST(ChaosCpuDelay, ExcusesOnlyTheWaitForOtherPrograms) {
    const auto delay = [](const CpuSample& after) {
        return delay_between({{"1", {"1", 1000ms, 2000ms}}}, after, 500ms);
    };
    EXPECT_EQ(delay({{"1", {"1", 1000ms, 2000ms}}}), 0ms) << "deadlocked";
    EXPECT_EQ(delay({{"1", {"1", 1020ms, 2400ms}}}), 400ms) << "starved";
    EXPECT_EQ(delay({{"1", {"1", 1250ms, 2250ms}}, {"2", {"1", 250ms, 250ms}}}), 0ms) << "spinning";
    EXPECT_EQ(delay({{"2", {"2", 1ms, 100ms}}, {"3", {"2", 1ms, 200ms}}}), 300ms) << "threads";
    EXPECT_EQ(delay({{"2", {"2", 1ms, 100ms}}, {"3", {"3", 1ms, 200ms}}}), 200ms) << "processes";
    EXPECT_EQ(delay({{"1", {"1", 1ms, 30ms}}}), 30ms) << "a reused thread id";
}

TEST(ChaosCpuDelay, ExcusesNoWaitThatACpuFaultCaused) {
    const auto delay = [](const CpuSample& after) {
        return delay_between({{"1", {"1", 0ms, 0ms, "a", 7}}}, after, 500ms);
    };
    EXPECT_EQ(delay({{"1", {"1", 5ms, 490ms, "a", 12}}, {"2", {"2", 1ms, 30ms}}}), 30ms);
    EXPECT_EQ(delay({{"3", {"3", 5ms, 490ms, "a", 7}}}), 490ms) << "starved after the fault";
}

} // namespace promtact::chaos::cpu_delay_test
