// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Messages that no correct member sends: a core drops each of them and is the same as before.
#pragma once

#include <vector>

#include <promtact/raft/core.hpp>

namespace promtact::raft_sim {

/// Messages to the receiver as its leader would send them now, each with one thing wrong.
std::vector<raft::Message> impossible_messages(const raft::Core& receiver, raft::NodeId leader);

} // namespace promtact::raft_sim
