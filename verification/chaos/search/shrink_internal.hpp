// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shrinks a schedule whose failure shows only in some of its runs.
#pragma once

#include <functional>
#include <span>

#include "trials_internal.hpp"

namespace promtact::chaos {

/// Indices of candidates. The others were not run to their ends.
struct CandidateResults {
    std::optional<std::size_t> failed{};
    std::vector<std::size_t> passed{};
};

struct ShrinkHooks {
    /// Starts the schedules in their order, until one shows the failure or the time is up.
    std::function<CandidateResults(std::span<const Schedule>)> first_failing{};
    /// Whether that many runs all show it.
    std::function<bool(const Schedule&, std::uint64_t)> always_fails{};
    /// The schedule replaces the best one so far. The last run was a failure of it.
    std::function<void(const Schedule&)> accepted{};
    /// Indices of the items that began before the evidence, the likeliest first.
    std::vector<std::size_t> suspects{};
    /// By name: a drawn item on the role that it was seen to hit, without waiting for another.
    std::map<std::string, Item> observed{};
    /// A step soon after the evidence, at which the run can end. Unset if its time is not known.
    std::optional<std::uint64_t> cut_step{};
    std::size_t jobs = 1; // runs at once
    /// The same faults with several tries in one run, if they can have that.
    std::function<std::optional<Schedule>(const Schedule&)> recurring = [](const Schedule&) {
        return std::nullopt;
    };
    /// The runs without this entry of the variation did not fail.
    std::function<void(const std::string&)> needed = [](const std::string&) {};
};

/// Cuts the run at the evidence, removes episodes and faults, names roles, takes back what was
/// drawn of the load and the settings, and shortens the rest. steps: of the file
void shrink_schedule(Schedule failing, std::uint64_t steps, const ShrinkHooks& hooks);

/// Writes the scenario that runs the schedule, no more readable than the user's own.
Result<void> save_schedule(
    const SearchOptions& options, const ScenarioFile& file, const Schedule& schedule,
    const std::filesystem::path& path);

/// What a run must show to count as the same failure.
struct WantedSymptoms {
    std::vector<Symptom> any_of{}; // the most specific first
    bool exact = false;            // by its `accept` line, and not only by its title
};

/// Shrinks a failure, saves it, and measures how reliably it fails.
/// The directory of `found` stays. Requires: `failure` has its violation and its scenario's path
Result<void> reduce_failure(
    const SearchOptions& options, const ScenarioFile& file, Trials& trials,
    const Schedule& schedule, const TrialRun& found, const WantedSymptoms& wanted,
    SearchFailure& failure);

} // namespace promtact::chaos
