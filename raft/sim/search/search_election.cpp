// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "search_election.hpp"

#include <algorithm>
#include <vector>

#include "oracles/ghost_internal.hpp"
#include "oracles/quorums.hpp"

namespace promtact::raft_sim {
namespace {

bool is_leader_owed(std::span<const SearchNode* const> nodes, raft::NodeId down) {
    const auto intact = [&](raft::NodeId id) {
        return id != down && !nodes[id - 1]->core().possible_loss();
    };
    return down == raft::no_node || std::ranges::all_of(nodes, [&](const SearchNode* node) {
               return node->core().id() == down || is_quorum(node->core().configuration(), intact);
           });
}

bool wins_campaign(std::vector<SearchNode>& nodes, SearchNode& candidate, raft::NodeId down) {
    if (candidate.core().id() == down || !candidate.expire()) return false;
    engine::Outbox<raft::Message> requests;
    engine::Outbox<raft::Message> replies;
    candidate.drain(requests);
    for (const raft::Message& request : requests.messages()) {
        if (request.to == down) continue;
        nodes[request.to - 1].deliver(request);
        nodes[request.to - 1].drain(replies);
    }
    for (const raft::Message& reply : replies.messages())
        candidate.deliver(reply);
    return candidate.core().role() == raft::Role::leader;
}

bool elects_leader(std::span<const SearchNode* const> nodes, raft::NodeId down) {
    std::vector<SearchNode> copies;
    copies.reserve(nodes.size());
    for (const SearchNode* node : nodes)
        copies.emplace_back(*node).restart_unbounded();
    // Timeouts are random, so any member may follow any other. The first round settles the term.
    for (int round = 0; round < 2; ++round) {
        for (SearchNode& first : copies) {
            for (SearchNode& second : copies) {
                if (wins_campaign(copies, first, down) || wins_campaign(copies, second, down))
                    return true;
            }
        }
    }
    return false;
}

} // namespace

std::optional<engine::Finding> find_election_deadlock(std::span<const SearchNode* const> nodes) {
    for (raft::NodeId down = raft::no_node; down <= nodes.size(); ++down) {
        if (!is_leader_owed(nodes, down) || elects_leader(nodes, down)) continue;
        return engine::Finding{
            "a connected quorum can elect a leader",
            {.text = down == raft::no_node ? "with all members up" : "with " + who(down) + " down",
             .key = "deadlock"}};
    }
    return std::nullopt;
}

} // namespace promtact::raft_sim
