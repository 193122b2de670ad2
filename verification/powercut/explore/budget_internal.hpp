// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// When a search stops, as pure functions.
#pragma once

#include <chrono>
#include <map>
#include <set>

#include "schedule_internal.hpp"
#include "verdict_internal.hpp"

namespace promtact::powercut {

/// Errors follow most states, so that none is blamed for what a crash alone does.
enum class Stage : std::uint8_t { states, errors, last_states };

/// How far a search has come.
struct Spent {
    Stage stage{};
    std::uint64_t states = 0;
    std::uint64_t errors = 0;        // runs with one
    std::uint64_t syncs = 0;         // those with a failed sync
    std::chrono::nanoseconds time{}; // in this stage, without explaining
    bool failed = false;
    bool grave = false; // no further cause could be worse
    std::size_t causes = 0;
    std::set<Hazard> failed_rows{};
    std::map<std::pair<Phase, Hazard>, std::uint64_t> failures{}; // that lanes have brought up
    std::uint64_t repeated_errors = 0;                            // at a further call of a group
    std::uint64_t states_after_errors = 0;                        // beyond the share of each run
    std::uint64_t states_before_long_run = 0;                     // if that came after the failure
};

/// The limits of one search, which follow from the plan alone.
class Budget {
  public:
    /// See state_budget() for the unit.
    explicit Budget(const Plan& plan, std::uint64_t unit = states_default / 5);

    [[nodiscard]] std::uint64_t states() const { return states_; }
    [[nodiscard]] std::uint64_t errors() const { return errors_; }
    [[nodiscard]] bool allows(const Spent& spent, Lane lane, Depth depth) const;

  private:
    /// Of one lane. Each counts all states, or all errors, that the search has spent.
    struct Limits {
        std::array<std::uint64_t, 4> by_depth{};
        std::uint64_t after_failure = 0;
        std::uint64_t after_failure_of_row = 0;
        std::uint64_t after_grave_failure = 0;
        std::uint64_t failures = 0; // in its own phase and row
    };
    [[nodiscard]] Limits limits_of(Lane lane) const;
    [[nodiscard]] static std::uint64_t
    limit_after_failure(const Limits& limits, const Spent& spent, Lane lane, Depth depth);

    const Plan& plan_;
    std::uint64_t unit_;
    bool fixed_; // by --states, --duration or --quick
    bool aims_;  // sampled cuts follow, so the search is shorter
    std::uint64_t states_;
    std::uint64_t errors_;
    std::array<std::chrono::nanoseconds, 3> time_{}; // by Stage
    std::map<Lane, Limits> limits_{};                // of the lanes that the plan asks for
};

/// The unit of the default budgets, in states. A busy host takes longer, and checks as many.
std::uint64_t state_budget(std::chrono::microseconds check_cpu);

/// How much longer than 5 s a slow writer is recorded at this load average. Otherwise a busy host
/// would check as many states as an idle one, but only of the writer's first few lines.
std::chrono::seconds recording_grace(std::uint64_t load, std::uint64_t cores);

} // namespace promtact::powercut
