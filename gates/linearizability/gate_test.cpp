// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <unistd.h>

#include <gmock/gmock.h>

#include <promtact/base/error_text.hpp>
#include <promtact/cluster/local_cluster.hpp>

#include "declarations_internal.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::gates {
namespace {

TEST(GateLinearizability, PassesLiveAndCatchesStaleReads) {
    if (::geteuid() != 0) GTEST_SKIP() << "needs root";
    cluster::server_program() = test_build_path("bin/promtact");
    const test_support::TemporaryDirectory directory;
    const GateOptions options{.directory = directory.path()};

    const auto live = run_linearizability(GateContext{options, false, {}});
    ASSERT_TRUE(live) << describe(live.error());
    EXPECT_EQ(live->verdict, Verdict::pass) << live->reason;

    const auto control = run_linearizability(GateContext{options, true, {}});
    ASSERT_TRUE(control) << describe(control.error());
    EXPECT_EQ(control->verdict, Verdict::fail);
    EXPECT_THAT(control->reason, testing::StartsWith("not linearizable"));
    EXPECT_THAT(directory.names(), testing::IsEmpty());
}

} // namespace
} // namespace promtact::gates
