// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdlib>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/tla/runner.hpp>

#include "declarations_internal.hpp"
#include "testing/gate_suite.hpp"

namespace promtact::gates {
namespace {

TEST(TlaModelGate, PassesAndItsControlFails) {
    if (const auto tlc = tla::find_tlc(); !tlc) GTEST_SKIP() << tlc.error().context;
    const GateReport report = testing_gates::run_body(&run_tla_model).value();
    EXPECT_EQ(report.verdict, Verdict::pass) << report.reason;
    const GateReport control = testing_gates::run_body(&run_tla_model, true).value();
    EXPECT_EQ(control.verdict, Verdict::fail);
    EXPECT_EQ(control.reason, "smoke: violated LeaderCompleteness");
}

TEST(TlaModelGate, IsUnsupportedWithoutAJar) {
    ::unsetenv("TLA2TOOLS_JAR");
    const auto report = testing_gates::run_body(&run_tla_model);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::unsupported);
    EXPECT_THAT(report.error().context, ::testing::HasSubstr("tlaplus/releases"));
}

TEST(TlaModelGate, IsComplete) {
    testing_gates::expect_complete(tla_model_info);
}

} // namespace
} // namespace promtact::gates
