// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/scenario/roles.hpp>

namespace promtact::scenario {

bool names_role(const Fault& fault) {
    return std::ranges::any_of(fault.a, is_role) || std::ranges::any_of(fault.b, is_role);
}

bool needs_leader(const Fault& fault) {
    const auto relative = [](NodeId node) { return node == role_leader || node == role_follower; };
    return std::ranges::any_of(fault.a, relative) || std::ranges::any_of(fault.b, relative);
}

std::optional<Fault> resolve_roles(
    Fault fault, std::uint32_t nodes, std::uint32_t leader,
    const std::function<bool(std::uint32_t)>& up) {
    if (leader == 0 && needs_leader(fault)) return std::nullopt;
    std::uint32_t follower = 0;
    for (std::uint32_t distance = 1; distance < nodes && follower == 0; ++distance) {
        const std::uint32_t node = (leader + distance - 1) % nodes + 1;
        if (up(node)) follower = node;
    }
    std::vector<NodeId> others;
    for (std::uint32_t node = 1; node <= nodes; ++node)
        others.emplace_back(node);
    for (std::vector<NodeId>* side : {&fault.a, &fault.b}) {
        for (NodeId& node : *side) {
            if (node == role_leader) node = NodeId(leader);
            if (node == role_follower) node = NodeId(follower);
            if (node.value() == 0) return std::nullopt;
            std::erase(others, node);
        }
    }
    for (std::vector<NodeId>* side : {&fault.a, &fault.b}) {
        if (std::erase(*side, role_others) > 0) {
            side->insert(side->end(), others.begin(), others.end());
            if (side->empty()) return std::nullopt;
        }
        std::sort(side->begin(), side->end());
        side->erase(std::unique(side->begin(), side->end()), side->end());
    }
    return fault;
}

} // namespace promtact::scenario
