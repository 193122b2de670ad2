// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The run without faults that precedes a search with the user's own test.
#pragma once

#include "checklist_internal.hpp"

namespace promtact::chaos {

inline constexpr const char* fails_without_faults =
    "the test also fails without faults, so no fault is to blame";

/// Runs options.run.command as run 0, and fits `file` and `options` to its traffic and its time.
/// Returns the beginning of the search's report, whose verdict is `pass` if the search can go on.
/// Errors: those of the runner
Result<SearchReport> run_baseline(ScenarioFile& file, SearchOptions& options);

} // namespace promtact::chaos
