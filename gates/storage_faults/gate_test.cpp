// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class StorageFaultsGate : public testing::StorageGate {};

TEST_F(StorageFaultsGate, PassesHereAndLeavesNothing) {
    expect_pass(&run_storage_faults);
}

TEST_F(StorageFaultsGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(
        &run_storage_faults,
        ::testing::AllOf(StartsWith("write is short, position 0: "), HasSubstr("reopening fails")));
}

TEST_F(StorageFaultsGate, LeavesNothingWhenKilledAtEachPoint) {
    PROMTACT_NEEDS_REPORT(run(&run_storage_faults, false));
    kill_at_each_point(&run_storage_faults);
}

TEST_F(StorageFaultsGate, ATargetInMemoryIsUnsupportedByName) {
    expect_memory_is_unsupported(&run_storage_faults);
}

} // namespace
} // namespace promtact::gates
