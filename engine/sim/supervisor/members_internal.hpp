// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which nodes of a run are members, and how clients treat the others.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <promtact/consistency/operators.hpp>

#include "node/supervisor_internal.hpp"

namespace promtact::sim::program {

/// Nodes 1 to the setting "members", or all. Without operations, that setting is the protocol's
/// own.
std::set<NodeId> initial_members(const NodeOptions<NodeBase>& options, const Scenario& scenario);

template <class Nodes>
consistency::NodeSet numbers_of(const Nodes& nodes) {
    consistency::NodeSet numbers;
    for (const NodeId node : nodes)
        numbers.insert(node.value());
    return numbers;
}

/// A non-member still gets requests, since a removed leader must not serve stale data. It owes no
/// answer, so a client soon gives up, and the node is then spared requests of that kind.
class Members {
  public:
    /// Lifetime: the cluster outlives it.
    Members(const detail::ClusterAccess& cluster, const std::set<NodeId>& initial);

    [[nodiscard]] const std::set<NodeId>& all() const { return members_; }
    [[nodiscard]] consistency::Roster roster(NodeId leader) const;
    /// Requires: at least one
    void replace(const std::set<NodeId>& members);

    detail::Admission admit(NodeId node, const Request& request, bool changes);
    void answered(const engine::ClientAnswer& answer);
    void end_step();

  private:
    struct Unowed {
        NodeId node{};
        std::uint64_t client = 0;
        bool changes = true;
        std::optional<Step> waits_since{};
    };

    const detail::ClusterAccess& cluster_;
    std::set<NodeId> members_{};
    std::set<NodeId> past_members_{};
    std::map<std::uint64_t, Unowed> unowed_{};   // by request
    std::set<std::pair<NodeId, bool>> silent_{}; // a non-member, and Unowed::changes
};

} // namespace promtact::sim::program
