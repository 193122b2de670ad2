// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/sim/program_wire.hpp>

#include "members_internal.hpp"
#include "node/host_internal.hpp"

namespace promtact::sim::program {

std::set<NodeId> initial_members(const NodeOptions<NodeBase>& options, const Scenario& scenario) {
    const std::uint64_t count =
        options.operations.empty()
            ? scenario.nodes
            : setting_of(scenario, std::string(members_setting), scenario.nodes);
    std::set<NodeId> members;
    // The shrinker removes nodes and leaves the setting.
    for (std::uint32_t id = 1; id <= count && id <= scenario.nodes; ++id)
        members.emplace(id);
    return members;
}

Members::Members(const detail::ClusterAccess& cluster, const std::set<NodeId>& initial)
    : cluster_(cluster) {
    replace(initial);
}

consistency::Roster Members::roster(NodeId leader) const {
    return {
        cluster_.world->scenario.nodes, numbers_of(members_), numbers_of(past_members_),
        leader.value()};
}

void Members::replace(const std::set<NodeId>& members) {
    PROMTACT_ASSERT(!members.empty());
    detail::NodeWorld& world = *cluster_.world;
    members_ = members;
    past_members_.insert(members.begin(), members.end());
    std::erase_if(silent_, [this](const auto& one) { return members_.contains(one.first); });
    for (std::uint32_t id = 1; world.progress && id <= world.scenario.nodes; ++id)
        world.progress->set_member(NodeId(id), members_.contains(NodeId(id)));
    std::erase_if(world.unanswered, [&](const auto& entry) {
        const auto& [client, waiting] = entry;
        if (members_.contains(waiting.asked)) return false;
        unowed_[waiting.request] = {waiting.asked, client, true, world.now()};
        return true;
    });
}

detail::Admission Members::admit(NodeId node, const Request& request, bool changes) {
    if (members_.contains(node)) return detail::Admission::owed;
    if (silent_.contains({node, changes})) {
        cluster_.host(node).answer_for_node(
            {.client = request.client, .id = request.id, .done = false});
        return detail::Admission::withheld;
    }
    unowed_[request.id] = {node, request.client, changes, cluster_.world->now()};
    return detail::Admission::not_owed;
}

void Members::answered(const engine::ClientAnswer& answer) {
    const auto request = unowed_.extract(answer.id);
    if (request && answer.done) silent_.erase({request.mapped().node, request.mapped().changes});
}

void Members::end_step() {
    constexpr std::uint64_t patience = 10; // steps
    for (auto& [id, request] : unowed_) {
        if (!request.waits_since || cluster_.world->now() - *request.waits_since < patience)
            continue;
        request.waits_since.reset();
        // The members could not serve this client meanwhile.
        if (cluster_.world->progress) cluster_.world->progress->operated(cluster_.world->now());
        if (!members_.contains(request.node)) silent_.insert({request.node, request.changes});
        cluster_.host(request.node)
            .answer_for_node({.client = request.client, .id = id, .done = false, .unknown = true});
    }
}

} // namespace promtact::sim::program
