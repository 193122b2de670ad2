// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The runs without faults that precede a search with the user's own test or node program.
#pragma once

#include "checklist_internal.hpp"
#include "points_internal.hpp"

namespace promtact::chaos {

inline constexpr const char* fails_without_faults =
    "the test also fails without faults, so no fault is to blame";

/// Runs options.run.command as run 0, and fits the arguments to its traffic and its time.
/// Returns the beginning of the search's report, whose verdict is `pass` if the search can go on.
/// Errors: those of the runner
Result<SearchReport>
run_baseline(ScenarioFile& file, SearchOptions& options, TrafficPoints& points);

/// Whether a node program reports a leader at which faults can be aimed. Errors: likewise
Result<bool> has_leader(const ScenarioFile& file, const SearchOptions& options);

} // namespace promtact::chaos
