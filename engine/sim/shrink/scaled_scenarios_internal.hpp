// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A scenario on fewer nodes and in fewer steps, with its faults closer together. Most bugs need
// few of either, and finding one again in such runs costs less than shrinking the large run.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <promtact/sim/strategy.hpp>
#include <promtact/sim/sweep.hpp>

namespace promtact::sim {

/// On at most so many nodes, and with the steps of the run and of all that it plans divided.
Scenario scaled_down(const Scenario& whole, std::uint32_t nodes, std::uint64_t divisor);

/// Whether a failure may be that of a protocol's own final check, in a run that is merely too
/// short.
bool fails_final_check(const Case& run, const RunReport& report);

/// Tries seeds of all miniatures of a scenario. Each gets the same share of the work, so the
/// smallest get the most seeds.
class ScaledScenarios {
  public:
    /// Lifetime: the protocol and the failure outlive it.
    ScaledScenarios(
        const Protocol& protocol, const Scenario& scenario, const StrategyOptions& strategy,
        const SweepFailure& failure);

    [[nodiscard]] bool empty() const { return all_.empty(); }
    /// Runs one more seed, and returns its case if that has the same failure. Requires: !empty()
    std::optional<Case> try_next();
    /// The work so far, in runs of the whole scenario.
    [[nodiscard]] std::uint64_t work() const { return work_ / whole_cost_; }

  private:
    struct Miniature {
        Scenario scenario{};
        bool draws_faults = true;
        std::uint64_t seeds = 0; // that were tried
    };
    [[nodiscard]] Case next_case(const Miniature& one) const;
    [[nodiscard]] bool is_other_error(const Outcome& outcome) const;
    [[nodiscard]] bool survives(const Scenario& scenario) const;

    const Protocol& protocol_;
    StrategyOptions strategy_;
    const SweepFailure& failure_;
    std::uint64_t whole_cost_;
    std::uint64_t work_ = 0;
    std::vector<Miniature> all_{};
};

} // namespace promtact::sim
