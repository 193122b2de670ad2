// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a sweep found, made small.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>

#include <promtact/sim/strategy.hpp>
#include <promtact/sim/sweep.hpp>

#include "small_case_internal.hpp"

namespace promtact::sim {

/// For all failures that are tried together.
struct ShrinkBudget {
    std::uint64_t runs = 0;          // 0: nothing is made small
    std::chrono::nanoseconds time{}; // of the processor
    std::uint64_t run_seconds = 0;   // see limit_run()
    std::function<bool()> interrupted{};
};

/// The smallest case with the same failure that the budget finds, of this seed, another one or a
/// miniature of the scenario. Nothing if the seed does not fail again. `cases` hears of progress.
std::optional<ShrinkReport> smallest_failure(
    const Protocol& protocol, const Scenario& scenario, const StrategyOptions& strategy,
    const SweepFailure& first, const ShrinkBudget& budget, SmallCases& cases);

} // namespace promtact::sim
