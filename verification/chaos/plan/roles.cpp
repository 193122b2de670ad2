// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/sandbox/machine.hpp>

#include "roles_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::uint32_t first_selector = 256;
constexpr std::array<const char*, 3> part_suffixes{":leader", ":follower", ":others"};

std::string list_suffix(const NodeRole& role, const std::string& list) {
    return ":" + role.name + (list.empty() ? "" : ":") + list;
}

} // namespace

scenario::NodeWords role_words(const Cluster& cluster) {
    scenario::NodeWords words;
    std::uint32_t next = first_selector;
    for (const NodeRole& role : cluster.roles) {
        for (const std::uint32_t node : role.nodes)
            words[role.name].emplace_back(node);
        for (const char* suffix : part_suffixes)
            words[role.name + suffix].emplace_back(next++);
    }
    return words;
}

std::optional<RoleSelector> selector_of(const Cluster& cluster, NodeId word) {
    if (cluster.roles.empty()) return std::nullopt;
    if (word == scenario::role_leader) return RoleSelector{cluster.main_role, RolePart::leader};
    if (word == scenario::role_follower) return RoleSelector{cluster.main_role, RolePart::follower};
    if (word.value() < first_selector) return std::nullopt;
    const std::size_t index = word.value() - first_selector;
    PROMTACT_ASSERT(index < cluster.roles.size() * part_suffixes.size());
    return RoleSelector{
        index / part_suffixes.size(), static_cast<RolePart>(index % part_suffixes.size())};
}

std::optional<NodeId> leader_or_follower(const Cluster& cluster, const std::string& word) {
    if (word == "leader" || word == "follower") return scenario::role_from(word);
    const scenario::NodeWords words = role_words(cluster);
    if (!words.contains(word)) return std::nullopt;
    const NodeId id = words.at(word).at(0);
    const std::optional<RoleSelector> selector = selector_of(cluster, id);
    return selector && selector->part != RolePart::others ? std::optional(id) : std::nullopt;
}

std::map<NodeId, std::string> selectors_in(const Cluster& cluster, const Fault& fault) {
    std::map<NodeId, std::string> found;
    for (const auto& [word, ids] : role_words(cluster)) {
        const auto uses = std::ranges::count(fault.a, ids[0]) + std::ranges::count(fault.b, ids[0]);
        if (uses > 0 && ids[0].value() >= first_selector) found[ids[0]] = word;
    }
    return found;
}

bool may_select(const Cluster& cluster, const std::vector<NodeId>& words, std::uint32_t node) {
    return std::ranges::any_of(words, [&](NodeId word) {
        if (const auto selector = selector_of(cluster, word))
            return role_of(cluster, node) == &cluster.roles[selector->role];
        return word.value() == node || scenario::is_role(word) || word == scenario::event_source;
    });
}

std::string selector_problem(const Cluster& cluster, const std::vector<NodeId>& words) {
    for (const NodeId word : words) {
        const std::optional<RoleSelector> selector = selector_of(cluster, word);
        if (!selector || selector->part == RolePart::others) continue;
        const NodeRole& role = cluster.roles[selector->role];
        if (!role.status)
            return "must find the leader of \"" + role.name + R"(", which takes its "status")";
        if (selector->part == RolePart::follower && role.nodes.size() < 2)
            return "needs a follower, and \"" + role.name + "\" has only 1 node";
    }
    return {};
}

bool has_status(const Cluster& cluster, std::uint32_t node) {
    const NodeRole* role = role_of(cluster, node);
    return cluster.status && (role == nullptr || role->status);
}

std::vector<std::uint32_t> client_nodes(const Plan& plan) {
    const bool proxied = std::ranges::any_of(plan.cluster.roles, &NodeRole::proxy);
    std::vector<std::uint32_t> nodes;
    for (std::uint32_t node = 1; node <= plan.scenario.nodes; ++node) {
        const NodeRole* role = role_of(plan.cluster, node);
        if (role == nullptr || role->proxy == proxied) nodes.push_back(node);
    }
    return nodes;
}

Placeholders position_of(const Cluster& cluster, std::uint32_t node) {
    Placeholders values{{"id", std::to_string(node)}};
    for (const auto& [name, all] : cluster.alternatives)
        values[name] = all.front();
    if (const NodeRole* role = role_of(cluster, node)) {
        values["role"] = role->name;
        values["index"] =
            std::to_string(std::ranges::find(role->nodes, node) - role->nodes.begin() + 1);
    }
    return values;
}

std::vector<std::string> host_names_of(const Cluster& cluster, std::uint32_t node) {
    std::vector<std::string> names{
        cluster.roles.empty() ? sandbox::host_name(node) : "{role}-{index}"};
    for (const NodeSettings& one : cluster.settings) {
        if (!one.nodes.empty() && std::ranges::count(one.nodes, node) == 0) continue;
        if (one.host_name) names[0] = *one.host_name;
        names.insert(names.end(), one.aliases.begin(), one.aliases.end());
    }
    for (std::string& name : names)
        name = expand(name, position_of(cluster, node)).value_or(name);
    return names;
}

Placeholders identity_of(const Cluster& cluster, std::uint32_t node) {
    Placeholders values = position_of(cluster, node);
    values["address"] = address_of(cluster, node).text();
    values["hostname"] = host_names_of(cluster, node)[0];
    return values;
}

Placeholders
with_peer_lists(const Plan& plan, std::uint32_t node, const std::set<std::uint32_t>& members) {
    const Cluster& cluster = plan.cluster;
    Placeholders values = identity_of(cluster, node);
    const auto add = [&](const std::string& suffix, const NodeRole* role, const PeerList& list) {
        std::vector<std::string> all;
        std::vector<std::string> present;
        for (std::uint32_t peer = 1; peer <= plan.scenario.nodes; ++peer) {
            if (role_of(cluster, peer) != role) continue;
            all.push_back(*expand(list.each, identity_of(cluster, peer)));
            if (members.contains(peer)) present.push_back(all.back());
        }
        values["peers" + suffix] = strings::joined(all, list.separator);
        values["members" + suffix] = strings::joined(present, list.separator);
    };
    const NodeRole* own = role_of(cluster, node);
    add("", own, own != nullptr ? own->lists.at("") : PeerList{cluster.peer});
    for (const NodeRole& role : cluster.roles) {
        for (const auto& [name, list] : role.lists)
            add(list_suffix(role, name), &role, list);
    }
    return values;
}

Placeholders known_placeholders(const Cluster& cluster) {
    Placeholders known = position_of(cluster, 1);
    for (const char* name : {"address", "hostname", "peers", "members", "data", "config"})
        known.emplace(name, "");
    for (const NodeRole& role : cluster.roles) {
        for (const auto& list : role.lists) {
            known.emplace("peers" + list_suffix(role, list.first), "");
            known.emplace("members" + list_suffix(role, list.first), "");
        }
    }
    return known;
}

std::string_view detail_type(const FaultDetail& detail) {
    constexpr std::array<std::string_view, std::variant_size_v<FaultDetail>> types{
        "dns", "port", "cpu"};
    return types.at(detail.index());
}

} // namespace promtact::chaos
