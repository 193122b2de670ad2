// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <vector>

#include <promtact/search/search.hpp>

#include "points_internal.hpp"
#include "trials_internal.hpp"

namespace promtact::chaos {

/// Runs the checklist and the random schedules, and shrinks what fails. `begun` has the baseline,
/// and `power` is the result of ScenarioFile::allow_power_cuts().
Result<SearchReport> run_search(
    const SearchOptions& options, const ScenarioFile& file, std::vector<Kind> kinds,
    TrafficPoints& points, std::vector<AcceptEntry> entries, SearchReport begun,
    const Result<void>& power);

} // namespace promtact::chaos
