// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "search_history.hpp"

#include <algorithm>

#include "oracles/ghost_internal.hpp"
#include "oracles/quorums.hpp"
#include "search_election.hpp"

namespace promtact::raft_sim {
namespace {

using engine::Finding;
using Nodes = SearchHistory::Nodes;

Finding finding(std::string property, std::string text, std::string key) {
    return {std::move(property), {.text = std::move(text), .key = std::move(key)}};
}

bool leads(const raft::Core& core) {
    return core.role() == raft::Role::leader;
}

/// S3: from the last entry on that two logs have in common, they agree.
bool logs_match(const raft::Log& a, const raft::Log& b) {
    raft::Index index = std::min(a.last(), b.last());
    while (index > 0 && a.term(index) != b.term(index))
        --index;
    for (; index > 0; --index) {
        if (a.term(index) != b.term(index) || content_of(a.at(index)) != content_of(b.at(index)))
            return false;
    }
    return true;
}

} // namespace

std::optional<Finding>
SearchHistory::look(Nodes nodes, std::size_t changed, const SearchNode& before) {
    PROMTACT_ASSERT(changed < nodes.size());
    const SearchNode& now = *nodes[changed];
    const raft::Core& core = now.core();
    if (auto found = look_at_member(now, before)) return found;
    for (const SearchNode* other : nodes) {
        if (logs_match(core.log(), other->core().log())) continue;
        return finding(
            "logs that agree at an entry agree before it",
            who(core.id()) + " and " + std::to_string(other->core().id()), "log matching");
    }
    const bool anew = !leads(before.core()) || before.core().term() != core.term();
    if (leads(core) && anew) {
        if (auto found = look_at_leader(core)) return found;
    }
    if (checks_elections_) {
        if (auto found = find_election_deadlock(nodes)) return found;
    }
    if (core.commit() <= before.core().commit()) return std::nullopt;
    if (auto found = look_at_commit(nodes, now)) return found;
    return leads(core) ? look_at_quorum(nodes, core) : std::nullopt;
}

/// S2, S7, S11: what a single member must never do.
std::optional<Finding>
SearchHistory::look_at_member(const SearchNode& now, const SearchNode& before) {
    const raft::Core& core = now.core();
    const raft::Core& old = before.core();
    if (core.fault() != raft::Fault::none) {
        const std::string why(to_string(core.fault()));
        return finding("no member stops", who(core.id()) + " stopped: " + why, why);
    }
    if (core.term() < old.term()) {
        return finding(
            "terms never fall", who(core.id()) + " is back in " + number(core.term()), "");
    }
    if (core.term() == old.term() && old.vote() != raft::no_node && core.vote() != old.vote()) {
        return finding(
            "one vote a term",
            who(core.id()) + " votes for " + number(old.vote()) + " and " + number(core.vote()) +
                " in term " + number(core.term()),
            "two votes");
    }
    if (now.unkept()) return Finding{"promises are durable", *now.unkept()};
    return std::nullopt;
}

/// S1: one leader a term, ever. S4: it has what was committed.
std::optional<Finding> SearchHistory::look_at_leader(const raft::Core& core) {
    const auto [first, fresh] = leaders_.emplace(core.term(), core.id());
    if (first->second != core.id()) {
        return finding(
            "one leader a term",
            "members " + number(first->second) + " and " + number(core.id()) + " lead term " +
                number(core.term()),
            "two leaders");
    }
    if (committed_.empty() || committed_.back().term > core.term()) return std::nullopt;
    if (core.log().matches(committed_.size(), committed_.back().term)) return std::nullopt;
    return finding(
        "a leader has what was committed",
        who(core.id()) + " leads term " + number(core.term()) + " without committed entry " +
            number(committed_.size()),
        "leader lacks");
}

/// S5: an index holds one committed entry, for ever; whoever leads a later term has it.
std::optional<Finding> SearchHistory::look_at_commit(Nodes nodes, const SearchNode& now) {
    const raft::Core& core = now.core();
    PROMTACT_ASSERT(core.commit() <= core.log().last());
    for (raft::Index index = 1; index <= core.commit(); ++index) {
        const Committed one{*core.log().term(index), content_of(core.log().at(index))};
        if (index > committed_.size()) {
            committed_.push_back(one);
        } else if (committed_[index - 1] != one) {
            return finding(
                "an index holds one committed entry",
                who(core.id()) + " commits another at " + number(index), "two entries");
        }
    }
    // Whoever told it has led its term or an older one: all later leaders must have the entry.
    const raft::Index last = core.commit();
    for (const SearchNode* other : nodes) {
        const raft::Core& one = other->core();
        if (!leads(one) || one.term() <= core.term()) continue;
        if (one.log().matches(last, committed_[last - 1].term)) continue;
        return finding(
            "a leader has what was committed",
            who(one.id()) + " leads term " + number(one.term()) + " without entry " + number(last) +
                ", which " + who(core.id()) + " commits",
            "leader lacks");
    }
    return std::nullopt;
}

/// S9, S10: counted on disks, and for entries of the leader's own term only.
std::optional<Finding> SearchHistory::look_at_quorum(Nodes nodes, const raft::Core& core) {
    const raft::Index index = core.commit();
    const raft::Term term = *core.log().term(index);
    if (term != core.term()) {
        return finding(
            "commits are counted in the leader's own term",
            "entry " + number(index) + " of term " + number(term) + " in term " +
                number(core.term()),
            "old term");
    }
    const bool quorum = is_quorum(core.configuration(), [&](raft::NodeId voter) {
        if (voter > nodes.size()) return false;
        // An acknowledgement may arrive after injected corruption has taken its entry.
        return nodes[voter - 1]->corrupted() || holds(nodes[voter - 1]->disk(), index, term);
    });
    if (quorum) return std::nullopt;
    return finding(
        "what is committed is on a quorum's disks",
        "entry " + number(index) + " of term " + number(term) + ", as " + who(core.id()) +
            " commits it",
        "no quorum");
}

Digest128 SearchHistory::fingerprint() const {
    TraceHash hash;
    hash.add<2>({{leaders_.size(), committed_.size()}});
    for (const auto& [term, leader] : leaders_)
        hash.add<2>({{term, leader}});
    for (const Committed& one : committed_)
        hash.add<3>({{one.term, one.content.low, one.content.high}});
    return hash.value();
}

} // namespace promtact::raft_sim
