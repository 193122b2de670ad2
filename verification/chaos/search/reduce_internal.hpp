// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shrinks the failure that a search has found, saves it, and measures how reliably it fails.
#pragma once

#include "trials_internal.hpp"

namespace promtact::chaos {

/// The directory of `found` stays. Requires: `failure` has its violation and its scenario's path
Result<void> reduce_failure(
    const SearchOptions& options, const ScenarioFile& file, Trials& trials,
    const Schedule& schedule, const TrialRun& found, SearchFailure& failure);

} // namespace promtact::chaos
