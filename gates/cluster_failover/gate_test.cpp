// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/cluster/local_cluster.hpp>

#include "cluster_failover/gate.hpp"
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

TEST(ClusterFailoverGate, ItsControlReportsLostWrites) {
    const GateReport report = failover_report(true);
    EXPECT_EQ(report.verdict, Verdict::fail);
    EXPECT_THAT(report.reason, ::testing::ContainsRegex(" [1-9][0-9]* were lost"));
}

} // namespace
} // namespace promtact::gates
