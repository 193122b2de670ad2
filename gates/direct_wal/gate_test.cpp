// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;

class DirectWalGate : public testing::StorageGate {};

TEST_F(DirectWalGate, PassesHereAndLeavesNothing) {
    expect_pass(&run_direct_wal);
}

TEST_F(DirectWalGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_direct_wal, HasSubstr("block"));
}

TEST_F(DirectWalGate, LeavesNothingWhenKilledAtEachPoint) {
    PROMTACT_NEEDS_REPORT(run(&run_direct_wal, false));
    kill_at_each_point(&run_direct_wal);
}

TEST_F(DirectWalGate, LeavesNothingWhenKilledAtRandomTimes) {
    PROMTACT_NEEDS_REPORT(run(&run_direct_wal, false));
    kill_at_random_times(&run_direct_wal);
}

TEST_F(DirectWalGate, ATargetInMemoryIsUnsupportedByName) {
    expect_memory_is_unsupported(&run_direct_wal);
}

TEST_F(DirectWalGate, AMissingDirectoryIsNamed) {
    expect_missing_directory_is_named(&run_direct_wal);
}

} // namespace
} // namespace promtact::gates
