// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;

class DirectIoGate : public testing::StorageGate {};

TEST_F(DirectIoGate, PassesHereAndLeavesNothing) {
    expect_pass(&run_direct_io);
}

TEST_F(DirectIoGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_direct_io, HasSubstr("block 128 reads back differently"));
}

TEST_F(DirectIoGate, LeavesNothingWhenKilledAtEachPoint) {
    PROMTACT_NEEDS_REPORT(run(&run_direct_io, false));
    kill_at_each_point(&run_direct_io);
}

TEST_F(DirectIoGate, LeavesNothingWhenKilledAtRandomTimes) {
    PROMTACT_NEEDS_REPORT(run(&run_direct_io, false));
    kill_at_random_times(&run_direct_io);
}

TEST_F(DirectIoGate, ATargetInMemoryIsUnsupportedByName) {
    expect_memory_is_unsupported(&run_direct_io);
}

TEST_F(DirectIoGate, AMissingDirectoryIsNamed) {
    expect_missing_directory_is_named(&run_direct_io);
}

} // namespace
} // namespace promtact::gates
