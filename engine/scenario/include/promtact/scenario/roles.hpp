// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Faults aimed at a role instead of a node id. A role is stored as an id above nodes_max, and the
// chaos runner resolves it when the fault starts. The simulator has no notion of a leader.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/scenario.hpp>

namespace promtact::scenario {

inline constexpr NodeId role_leader{nodes_max + 1};
/// The next node after the leader.
inline constexpr NodeId role_follower{nodes_max + 2};
/// Every node that the fault does not otherwise name.
inline constexpr NodeId role_others{nodes_max + 3};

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

/// Like read_scenario(), but faults may name roles.
Scenario read_scenario_with_roles(const JsonValue& value, JsonProblems& problems);

} // namespace promtact::scenario
