// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The scoreboard: every mistake of the catalogue against every strategy, in the same scenarios with
// the same budget.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/scenario.hpp>
#include <promtact/scoreboard/scoreboard.hpp>
#include <promtact/sim/strategy.hpp>

namespace promtact::raft_mutants {

/// What is fixed before the first run.
struct ScoreOptions {
    std::vector<Scenario> scenarios{};
    std::vector<sim::StrategyKind> strategies{sim::StrategyKind::swarm};
    std::chrono::nanoseconds limit{std::chrono::minutes(10)}; // processor time for a mutant
    std::uint64_t first = 1;                                  // seed
    std::uint32_t faults = 3;                                 // drawn for a seed
    std::uint32_t jobs = 1;
    std::uint64_t shrink_runs = 20'000; // 0: as it was found
    std::uint64_t witnesses = 12;       // failing runs of a mutant that are asked who sees it
};

/// Seeds of each scenario in the first round; later ones have four times as many.
inline constexpr std::uint64_t first_round = 32;
inline constexpr std::uint32_t seed_seconds = 20; // a run that takes longer never ends

/// Processor time of this process and of those it has waited for.
std::chrono::nanoseconds spent();
/// As the catalogue calls it; "correct" for 0.
std::string_view name_of(unsigned number);
/// The row of a mutant that has not been run yet.
gates::Score blank_score(unsigned number);

/// One mistake (from 1; 0: none), looked for in one way. Errors: of fork(2) and the like
Result<gates::Score>
look_for(unsigned number, sim::StrategyKind strategy, const ScoreOptions& options);
/// Fills in `runs` and `seen` of a score from look_for() that killed its mutant. Failing runs go on
/// to their end, and every property that they violate is counted. Errors: as look_for()
Result<void> hear_witnesses(unsigned number, const ScoreOptions& options, gates::Score& score);

} // namespace promtact::raft_mutants
