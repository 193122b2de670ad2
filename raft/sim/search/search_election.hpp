// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Election deadlock as a property of one state, so that the exhaustive search can check it.
#pragma once

#include <optional>
#include <span>

#include "search_node.hpp"

namespace promtact::raft_sim {

/// Restarts copies of the members on a perfect network, with all of them up and with each one down
/// in turn. Whenever they are a quorum of all their configurations, they must elect a leader.
std::optional<engine::Finding> find_election_deadlock(std::span<const SearchNode* const> nodes);

} // namespace promtact::raft_sim
