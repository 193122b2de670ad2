// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Draws what operators and hardware do to a run of a swarm sweep.
#pragma once

#include <cstdint>

#include <promtact/sim/case.hpp>

namespace promtact::service_sim {

/// Adds up to `most` incidents in the first 60% of the run.
void add_incidents(sim::Case& run, std::uint64_t most);

} // namespace promtact::service_sim
