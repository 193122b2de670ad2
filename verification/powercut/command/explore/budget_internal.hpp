// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// When a search stops, as pure functions.
#pragma once

#include <chrono>
#include <map>
#include <set>

#include "explore/schedule_internal.hpp"
#include "verdict_internal.hpp"

namespace promtact::durability {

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
};

struct Budget {
    const Plan& plan;
    std::uint64_t unit = states_default / 5; // see state_budget()

    [[nodiscard]] std::uint64_t states() const;
    [[nodiscard]] std::uint64_t errors() const;
    [[nodiscard]] bool allows(const Spent& spent, Lane lane, Depth depth) const;
    /// Whether the default time has ended the search before the default number of states.
    [[nodiscard]] bool ran_out(const Spent& spent) const;
};

/// The unit of the default budgets, in states. A busy host takes longer, and checks as many.
std::uint64_t state_budget(std::chrono::microseconds check_cpu);

/// How much longer than 5 s a slow writer is recorded at this load average. Otherwise a busy host
/// would check as many states as an idle one, but only of the writer's first few lines.
std::chrono::seconds recording_grace(std::uint64_t load, std::uint64_t cores);

} // namespace promtact::durability
