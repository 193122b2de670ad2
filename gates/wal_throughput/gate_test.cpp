// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether the share is reached here and now is for the gate to say, on a machine that does nothing
// else; a test run shares it.
#include <gmock/gmock.h>

#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;

class WalThroughputGate : public testing::StorageGate {};

TEST_F(WalThroughputGate, MeasuresEveryRowAndLeavesNothing) {
    const auto report = run_wal_throughput({options_, false, {}, std::chrono::seconds{6}});

    if (!report) { // an inconclusive report has measurements too
        PROMTACT_NEEDS_REPORT(report);
    }
    EXPECT_EQ(report->measurements.size(), 15U);
    EXPECT_EQ(report->verdict == Verdict::pass, report->reason.empty());
    EXPECT_TRUE(nothing_is_left());
}

TEST_F(WalThroughputGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_wal_throughput, HasSubstr("of the bare program"));
}

TEST_F(WalThroughputGate, LeavesNothingWhenKilledAtEachPoint) {
    // Clean-up does not depend on the verdict, so a short, inconclusive sample will do.
    const GateBody briefly = [](const GateContext& context) {
        return run_wal_throughput({context.options(), false, {}, std::chrono::milliseconds{300}});
    };
    if (const auto report = run(briefly, false); !report) {
        PROMTACT_NEEDS_REPORT(report);
    }
    kill_at_each_point(briefly);
}

} // namespace
} // namespace promtact::gates
