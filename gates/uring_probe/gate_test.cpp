// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;

class UringProbeGate : public testing::StorageGate {};

TEST_F(UringProbeGate, PassesHereAndLeavesNothing) {
    expect_pass(&run_uring_probe);
}

TEST_F(UringProbeGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_uring_probe, HasSubstr("write a registered buffer"));
}

TEST_F(UringProbeGate, LeavesNothingWhenKilledAtEachPoint) {
    PROMTACT_NEEDS_REPORT(run(&run_uring_probe, false));
    kill_at_each_point(&run_uring_probe);
}

TEST_F(UringProbeGate, LeavesNothingWhenKilledAtRandomTimes) {
    PROMTACT_NEEDS_REPORT(run(&run_uring_probe, false));
    kill_at_random_times(&run_uring_probe);
}

TEST_F(UringProbeGate, RecordsEveryRingModeAndEveryFeature) {
    const auto report = run(&run_uring_probe, false);

    PROMTACT_NEEDS_REPORT(report);
    const auto has = [&](std::string_view name) {
        return std::any_of(
            report->parameters.begin(), report->parameters.end(),
            [&](const Parameter& p) { return p.name == name; });
    };
    EXPECT_TRUE(has("ring_mode_plain"));
    EXPECT_TRUE(has("ring_mode_deferred"));
    EXPECT_TRUE(has("ring_mode_cooperative"));
    EXPECT_GT(report->parameters.size(), 20U);
}

} // namespace
} // namespace promtact::gates
