// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Turns what a run has recorded into its verdict.
#pragma once

#include "monitor_internal.hpp"

namespace promtact::chaos {

/// `stops_ns` is when nodes were killed or stopped, in ascending order.
/// Requires: the driver has stopped, and the report has its faults and the network's statistics
void conclude_run(
    const RunContext& run, RunWorkload& load, Monitor& monitor,
    std::span<const std::uint64_t> stops_ns);

} // namespace promtact::chaos
