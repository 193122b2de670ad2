// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Majorities, counted once more: who judges a core must not count with it.
#pragma once

#include <cstddef>
#include <vector>

#include <promtact/raft/configuration.hpp>

namespace promtact::raft_sim {

/// Whether more than half of them hold; nobody holds for an empty set.
template <class Holds>
bool is_majority(const std::vector<raft::NodeId>& voters, const Holds& holds) {
    std::size_t count = 0;
    for (const raft::NodeId voter : voters)
        count += holds(voter) ? 1 : 0;
    return count * 2 > voters.size();
}

/// A majority of the voters, and of those before the change while it is under way.
template <class Holds>
bool is_quorum(const raft::Configuration& configuration, const Holds& holds) {
    return is_majority(configuration.voters, holds) &&
           (configuration.outgoing.empty() || is_majority(configuration.outgoing, holds));
}

/// Whether a quorum of the one and a quorum of the other always have a member in common: some two
/// of their sets must. Requires: all sets in ascending order
bool quorums_intersect(const raft::Configuration& a, const raft::Configuration& b);

} // namespace promtact::raft_sim
