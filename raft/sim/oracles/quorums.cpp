// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "quorums.hpp"

#include <algorithm>

namespace promtact::raft_sim {
namespace {

using Set = std::vector<raft::NodeId>;

/// Majorities a and b without a common member need, beyond what only one side has, members of the
/// common part, and these are too few for both.
bool majorities_intersect(const Set& a, const Set& b) {
    if (a.empty() || b.empty()) return false;
    const auto both = std::count_if(a.begin(), a.end(), [&b](raft::NodeId id) {
        return std::binary_search(b.begin(), b.end(), id);
    });
    const auto common = static_cast<std::size_t>(both);
    const auto needs = [common](const Set& set) {
        const std::size_t majority = set.size() / 2 + 1;
        const std::size_t own = set.size() - common;
        return majority > own ? majority - own : 0;
    };
    return needs(a) + needs(b) > common;
}

} // namespace

bool quorums_intersect(const raft::Configuration& a, const raft::Configuration& b) {
    for (const Set* one : {&a.voters, &a.outgoing}) {
        for (const Set* other : {&b.voters, &b.outgoing})
            if (majorities_intersect(*one, *other)) return true;
    }
    return false;
}

} // namespace promtact::raft_sim
