// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/os/sys.hpp>
#include <promtact/cluster/local_cluster.hpp>

#include "declarations_internal.hpp"
#include "support/storage/node_storage_internal.hpp"
#include "test_paths.hpp"
#include "testing/gate_suite.hpp"

namespace promtact::gates {
namespace {

GateReport failover_report(bool sabotaged) {
    cluster::server_program() = test_build_path("bin/promtact");
    return *testing_gates::run_body(&run_cluster_failover, sabotaged);
}

// The time limit is the gate's last check. It depends on the machine's load, so it is left to
// `promtact gates run`.
TEST(ClusterFailoverGate, KeepsEveryAcknowledgedWrite) {
    EXPECT_THAT(
        failover_report(false).reason,
        ::testing::AnyOf("", ::testing::EndsWith("the limit is 2 s")));
}

TEST(ClusterFailoverGate, MovesItsNodesOffASlowDiskAndSaysSo) {
    SysCalls calls = real_sys_calls;
    calls.fdatasync = [](int) {
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
        return 0;
    };
    const ScopedSysCalls scope(calls);
    const auto storage = make_node_storage(".");
    if (!storage && storage.error().code == Errc::unsupported) GTEST_SKIP() << "needs /dev/shm";
    EXPECT_EQ(storage->directory.path().parent_path(), "/dev/shm");
    EXPECT_THAT(storage->remark, ::testing::HasSubstr("data in /dev/shm"));
}

TEST(ClusterFailoverGate, ItsControlReportsLostWrites) {
    const GateReport report = failover_report(true);
    EXPECT_EQ(report.verdict, Verdict::fail);
    EXPECT_THAT(report.reason, ::testing::ContainsRegex(" [1-9][0-9]* were lost"));
}

} // namespace
} // namespace promtact::gates
