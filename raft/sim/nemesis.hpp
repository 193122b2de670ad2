// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Faults timed by what the cluster does. The nemesis runs the case up to an event such as an
// election, adds an incident at that step, and runs it again for the next one. The result is a
// scenario with ordinary faults, which can be recorded, replayed and shrunk.
#pragma once

#include <cstdint>
#include <functional>

#include <promtact/sim/case.hpp>

#include "cluster.hpp"

namespace promtact::raft_sim {

/// Called after every step. False ends the rehearsal.
using RehearsalWatch = std::function<bool(const engine::Engine<Cluster>&, const Cluster&)>;
using Rehearse = std::function<void(const sim::Case&, const RehearsalWatch&)>;

/// Adds up to `most` incidents, drawn from the seed of the case. They begin in the first quarter of
/// the run, which leaves the rest to the liveness checks. Requires: most >= 1
void add_incidents(sim::Case& run, std::uint64_t most, const Rehearse& rehearse);

} // namespace promtact::raft_sim
