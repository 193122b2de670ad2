// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "reasons.hpp"

#include <algorithm>

#include <promtact/base/assert.hpp>

namespace promtact::raft::interaction {
namespace {

Index last_configuration_of(const std::map<Index, LogLine>& log) {
    Index last = 0;
    for (const auto& [index, line] : log)
        if (line.configuration) last = index;
    return last;
}

/// Nothing but how far the log is committed and how long it is, and whether a leader that leaves
/// the cluster has left it.
bool only_progress_differs(const KnownState& known, const NodeState& node) {
    KnownState other = known;
    other.commit.reset();
    other.last.reset();
    if (!node.member) {
        other.role.reset();
        other.leader.reset();
    }
    return contradictions(other, node).empty();
}

/// What both have committed is the same.
bool committed_agree(const KnownState& known, const NodeState& node) {
    const Index both = std::min(known.commit.value_or(0), node.commit);
    KnownState committed;
    committed.log.insert(known.log.begin(), known.log.upper_bound(both));
    return contradictions(committed, node).empty();
}

} // namespace

void Explainer::see(const Stanza& stanza, const std::vector<NodePair>& pairs) {
    if (stanza.find("disable-conf-change-validation") != nullptr) unchecked_ = true;
    for (const NodePair& pair : pairs) {
        PROMTACT_ASSERT(pair.known != nullptr);
        answers_late_ = answers_late_ || pair.node.answers_late;
        last_configuration_ = std::max(
            {last_configuration_, last_configuration_of(pair.node.log),
             last_configuration_of(pair.known->log)});
        if (pair.node.role == Role::leader) {
            leaders_.insert(pair.id);
        } else if (leaders_.erase(pair.id) > 0 && !pair.node.member) {
            leader_removed_ = true;
        }
    }
}

std::string_view Explainer::explain(const std::vector<NodePair>& pairs) const {
    const bool agree = std::all_of(pairs.begin(), pairs.end(), [](const NodePair& pair) {
        return committed_agree(*pair.known, pair.node);
    });
    // Our leader steps down once its removal is committed, and etcd's leads on.
    if (leader_removed_ && agree) return "removed_leader_steps_down";
    // Ours answers a heartbeat only once its term is durable, and etcd's at once.
    if (answers_late_ && agree) return "answers_wait_for_the_disk";
    // Ours cannot turn off the check of changes, so the change was refused.
    if (unchecked_ && last_configuration_ > 0) return "changes_are_checked";
    // Ours counts with a configuration from its entry on, and etcd's once it is applied.
    for (const NodePair& pair : pairs) {
        if (contradictions(*pair.known, pair.node).empty()) continue;
        // The commit index of one of the two has not passed the configuration's entry yet.
        const Index passed = std::min(pair.known->commit.value_or(0), pair.node.commit);
        if (!only_progress_differs(*pair.known, pair.node) || passed >= last_configuration_)
            return {};
    }
    return "configuration_on_append";
}

} // namespace promtact::raft::interaction
