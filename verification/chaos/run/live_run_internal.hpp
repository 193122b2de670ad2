// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The phases of a run, from its disks to its verdict.
#pragma once

#include "phases_internal.hpp"

namespace promtact::chaos {

/// Leaves `clock` in the teardown. With disks, the thread moves into a mount namespace for good.
/// Requires: options.out is absolute and claimed
Result<void> run_live(
    const Plan& plan, const RunOptions& options, Network& network, PhaseClock& clock,
    Report& report);

/// The trial of fresh keys has failed, and may have left anything in the store.
bool must_start_again(const Plan& plan, const Report& report);

} // namespace promtact::chaos
