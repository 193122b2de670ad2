// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a search of every order of events looks at: P1 to P4 as properties of a state or of one
// action, without a history of their own. What there is of history, nodes keep for checking.
#pragma once

#include <promtact/engine/explore.hpp>

#include "cluster.hpp"

namespace paxos {

/// P1 to P4, the goals of a run, and clients that ask one node after the other. Whether a value is
/// chosen in the end (L1) is no question of one state: a search does not ask it.
void prepare_search(promtact::engine::Explorer<Cluster>& explorer);

} // namespace paxos
