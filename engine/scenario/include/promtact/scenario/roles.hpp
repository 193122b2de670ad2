// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Faults aimed at a role instead of a node id. A role is stored as an id above nodes_max, and the
// runner resolves it when the fault starts.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/base/scenario.hpp>

namespace promtact::scenario {

inline constexpr NodeId role_leader{nodes_max + 1};
/// The next node after the leader.
inline constexpr NodeId role_follower{nodes_max + 2};
/// Every node that the fault does not otherwise name.
inline constexpr NodeId role_others{nodes_max + 3};

/// Whether the id stands for a role.
constexpr bool is_role(NodeId node) noexcept {
    return node >= role_leader && node <= role_others;
}

/// A node id or a role as a scenario file spells it.
inline std::string node_name(NodeId node) {
    if (node == role_leader) return "leader";
    if (node == role_follower) return "follower";
    return node == role_others ? "others" : std::to_string(node.value());
}

inline std::optional<NodeId> role_from(std::string_view word) {
    for (const NodeId role : {role_leader, role_follower, role_others})
        if (node_name(role) == word) return role;
    return std::nullopt;
}

/// Whether either node list of the fault holds a role.
bool names_role(const Fault& fault);
/// Whether the fault names the leader or the follower.
bool needs_leader(const Fault& fault);

/// The fault with node ids for its roles; empty if a role has no node at the moment.
/// leader: 0 if there is none. up(id): whether that node can be the follower.
std::optional<Fault> resolve_roles(
    Fault fault, std::uint32_t nodes, std::uint32_t leader,
    const std::function<bool(std::uint32_t)>& up);

} // namespace promtact::scenario
