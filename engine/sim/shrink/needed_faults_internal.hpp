// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which of the faults that the default strategy added a failure needs, and how to rule them out.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

struct NeededFaultsOptions {
    std::string weights{};           // as the user gave --weights
    std::string shrunk{};            // the text of the shrunk case, if there is one
    std::chrono::nanoseconds time{}; // CPU time for the runs that leave faults out
    std::uint64_t run_seconds = 0;   // see limit_run()
};

/// Lines for the report; none if the seed ran the scenario as written. The runs are in a child
/// process.
std::string needed_faults_text(
    const Protocol& protocol, const Scenario& scenario, const StrategyOptions& strategy,
    const SweepFailure& failure, const NeededFaultsOptions& options);

} // namespace promtact::sim
