// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The search of every order of events, for the commands of the simulator.
#pragma once

#include <promtact/sim/search.hpp>

namespace promtact::raft_sim {

/// Of the real core on a network that may lose, repeat and reorder everything.
sim::Searching searching();

} // namespace promtact::raft_sim
