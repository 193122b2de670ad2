// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sweeps and saved failures as GoogleTest assertions. Link promtact::sim_main and GoogleTest.
//
//     EXPECT_TRUE(sim::sweep_passes(my_protocol(), "scenario.json", {"--seeds", "200"}));
//     EXPECT_TRUE(sim::regressions_pass(my_protocol(), "found"));
//
// The protocol runs in child processes, so a crash in it fails only that assertion. The
// commands in a report, such as `debug:`, run the test program itself.
#pragma once

#include <filesystem>

#include <gtest/gtest.h>

#include <promtact/sim/captured.hpp>

namespace promtact::sim {

namespace detail {
inline ::testing::AssertionResult assertion_of(const Captured& run) {
    return ::testing::AssertionResult(run.exit == 0) << "\n" << run.output;
}

inline Captured run_in_current_test(
    int (*command)(const Tool&, std::span<const std::string>), const Protocol& protocol,
    const std::vector<std::string>& arguments) {
    const ::testing::TestInfo* test = ::testing::UnitTest::GetInstance()->current_test_info();
    if (test == nullptr) return run_captured(command, protocol, arguments);
    return run_captured_in_test(
        command, protocol, arguments,
        std::string("--gtest_filter=") + test->test_suite_name() + "." + test->name());
}
} // namespace detail

/// Succeeds if `sweep -c scenario flags...` passes. Otherwise the message holds the sweep's report,
/// with the failing seed and its shrunk trace. A vacuous sweep or a bad file fails too.
[[nodiscard]] inline ::testing::AssertionResult sweep_passes(
    const Protocol& protocol, const std::filesystem::path& scenario,
    std::vector<std::string> flags = {}) {
    flags.push_back("--config=" + scenario.string());
    return detail::assertion_of(detail::run_in_current_test(run_sweep, protocol, flags));
}

/// Succeeds if `regress path` passes: there is at least one saved case, and none fails.
[[nodiscard]] inline ::testing::AssertionResult
regressions_pass(const Protocol& protocol, const std::filesystem::path& path) {
    return detail::assertion_of(
        detail::run_in_current_test(run_regress, protocol, {"--", path.string()}));
}

} // namespace promtact::sim
