// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shrinks a schedule whose failure shows only in some of its runs.
#pragma once

#include <functional>
#include <span>

#include "trials_internal.hpp"

namespace promtact::chaos {

struct ShrinkHooks {
    /// Runs the schedules in their order until one shows the failure, and returns its index.
    /// Empty if none did, or if the time is up.
    std::function<std::optional<std::size_t>(std::span<const Schedule>)> first_failing{};
    /// The schedule replaces the best one so far. The last run was a failure of it.
    std::function<void(const Schedule&)> accepted{};
    /// Indices of the items that began before the evidence, the likeliest first.
    std::vector<std::size_t> suspects{};
    /// By name: a drawn item on the role that it was seen to hit, without waiting for another.
    std::map<std::string, Item> observed{};
};

/// Removes episodes and faults, names roles, and shortens the rest. A schedule is accepted only
/// after it has failed at least twice. steps: of the file
void shrink_schedule(Schedule failing, std::uint64_t steps, const ShrinkHooks& hooks);

/// Shrinks a failure, saves it, and measures how reliably it fails.
/// The directory of `found` stays. Requires: `failure` has its violation and its scenario's path
/// `exact`: a reproduction must have its `accept` line too, and not only its violation.
Result<void> reduce_failure(
    const SearchOptions& options, const ScenarioFile& file, Trials& trials,
    const Schedule& schedule, const TrialRun& found, bool exact, SearchFailure& failure);

} // namespace promtact::chaos
