// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// L4 and a part of L5: who is heard is not deposed, terms begin with consent, and nobody is flooded
// who does not answer.
#include <algorithm>

#include <promtact/base/assert.hpp>

#include "ghost.hpp"
#include "ghost_internal.hpp"
#include "quorums.hpp"

namespace promtact::raft_sim {

using Type = raft::MessageType;

void Ghost::on_tick(const raft::Core& core, std::uint64_t ticks) {
    life(core.id()).ticks += ticks;
    promises_[core.id() - 1].ticks += ticks;
}

/// Who is told to stand gives up its leader, until it hears it again. Not with leases: one that was
/// granted holds whatever an operator says.
void Ghost::on_campaign(raft::NodeId member) {
    Life& mine = life(member);
    ++campaigns_;
    if (settings_.raft.lease_reads && hears(mine)) return;
    mine.told_in = core_of(member).term();
    mine.heard = raft::no_node;
}

/// Whether the leader of the present term was heard within the shortest timeout.
bool Ghost::hears(const Life& life) const {
    if (life.role == raft::Role::leader) return true;
    return life.heard != raft::no_node && life.heard_in == life.term &&
           life.ticks - life.heard_at < settings_.raft.election_ticks;
}

/// Whether a leader, of the present term or not, may count on the member not to vote.
bool Ghost::may_be_leased_from(raft::NodeId member) const {
    const Promise& promise = promises_[member - 1];
    PROMTACT_ASSERT(promise.heard_at.value_or(0) <= promise.ticks);
    return settings_.raft.lease_reads && promise.heard_at &&
           promise.ticks - *promise.heard_at < settings_.raft.election_ticks;
}

void Ghost::before_step(const raft::Core& core, const raft::Message& message) {
    Life& mine = life(core.id());
    mine.hears = hears(mine);
    mine.term_before = core.term();
    mine.vote_before = core.vote();
    const bool answers = message.type == Type::append_reply ||
                         message.type == Type::heartbeat_reply ||
                         message.type == Type::snapshot_reply;
    mine.next_before = 0;
    if (message.type == Type::pre_vote || message.type == Type::read) { // may restart a notice
        for (raft::NodeId id = 1; id <= members_->size(); ++id)
            if (core.progress(id) == nullptr) mine.unanswered[id] = 0;
    }
    if (answers && core.role() == raft::Role::leader && message.term == core.term() &&
        is_known(message.from)) {
        mine.replied_at[message.from] = mine.ticks;
        mine.unanswered[message.from] = 0;
        mine.answered[message.from] = true;
        if (message.type == Type::heartbeat_reply && message.hint_term != 0) // a possible loss
            mine.match[message.from] = std::min(mine.match[message.from], message.index);
        const raft::Progress* follower = core.progress(message.from);
        const bool probed = follower != nullptr && follower->state == raft::ProgressState::probe;
        if (probed && message.reject) mine.next_before = follower->next;
    }
    if (message.type == Type::pre_vote_reply && core.role() == raft::Role::pre_candidate &&
        is_known(message.from)) {
        if (message.reject) see(Sight::pre_vote_refused);
        if (!message.reject && message.term == core.term() + 1) mine.consents[message.from] = true;
    }
}

void Ghost::after_step(const raft::Core& core, const raft::Message& message) {
    Life& mine = life(core.id());
    if (core.vote() == message.from && message.type == Type::vote &&
        (core.term() != mine.term_before || mine.vote_before != message.from))
        mine.voted_at = mine.ticks;
    switch (message.type) {
    case Type::append_reply: {
        const raft::Progress* follower = core.progress(message.from);
        if (follower != nullptr && follower->next + 1 < mine.next_before) see(Sight::hint);
        return;
    }
    case Type::append:
    case Type::heartbeat:
    case Type::snapshot:
        if (core.term() != message.term || core.leader() != message.from) return;
        mine.heard = message.from;
        mine.heard_at = mine.ticks;
        mine.heard_in = message.term;
        promises_[core.id() - 1].heard_at = promises_[core.id() - 1].ticks;
        return;
    case Type::timeout_now:
        mine.told_in = message.term;
        return;
    case Type::vote:
        if (message.transfer) return;
        if (core.vote() == message.from && may_be_leased_from(core.id()) &&
            (core.term() != mine.term_before || mine.vote_before != message.from)) {
            return breaks(
                "who hears a leader stays with it",
                who(core.id()) + " may have lent a lease, and grants " + raft::describe(message),
                "lease");
        }
        if (!settings_.raft.check_quorum || !mine.hears) return;
        if (message.term <= mine.term_before || core.term() == mine.term_before) return;
        return breaks(
            "who hears a leader stays with it",
            who(core.id()) + " hears its leader and leaves term " + number(mine.term_before) +
                " for " + raft::describe(message),
            "disturbed");
    default:
        return;
    }
}

/// Who hears a leader does not stand, and a term begins when a quorum would vote.
void Ghost::look_at_standing(const raft::Core& core, Life& life) {
    using raft::Role;
    const bool told = life.told_in != 0 && life.told_in == life.term;
    const bool stands = core.role() == Role::pre_candidate || core.role() == Role::candidate;
    const bool voted = life.voted_at && life.ticks - *life.voted_at < settings_.raft.election_ticks;
    const bool bound = hears(life) || voted || may_be_leased_from(core.id());
    if (stands && life.role == Role::follower && !told && bound) {
        breaks(
            "who hears a leader stays with it",
            who(core.id()) + " stands after term " + number(life.term), "stands");
    }
    if (core.role() == Role::candidate && settings_.raft.pre_vote && !told)
        look_at_consent(core, life);
    if (core.term() != life.term) std::fill(life.consents.begin(), life.consents.end(), false);
}

void Ghost::look_at_consent(const raft::Core& core, Life& life) {
    const bool consent = is_quorum(core.configuration(), [&](raft::NodeId voter) {
        return voter == core.id() || (is_known(voter) && life.consents[voter]);
    });
    if (consent) return;
    breaks(
        "a term begins with the consent of a quorum",
        who(core.id()) + " begins term " + number(core.term()), "no consent");
}

/// In its own term a leader gives up when no quorum answers, its disk hangs, or it is no voter.
void Ghost::look_at_step_down(const raft::Core& core, Life& life) {
    const raft::Counters& now = core.counters();
    if (now.quorum_lost == life.counters.quorum_lost) return; // it has other reasons
    life.counters.quorum_lost = now.quorum_lost;
    const bool answered = is_quorum(core.configuration(), [&](raft::NodeId voter) {
        if (voter == core.id()) return true;
        return is_known(voter) &&
               life.ticks - life.replied_at[voter] + 1 < settings_.raft.election_ticks;
    });
    if (!answered) return;
    breaks(
        "a leader that a quorum answers stays", who(core.id()) + " in term " + number(core.term()),
        "deposed");
}

/// Between two answers of a follower a leader sends no more than its window holds.
void Ghost::look_at_flood(const raft::Core& core, const raft::Message& message) {
    Life& mine = life(core.id());
    if (message.type != Type::append || message.entries.empty() || !is_known(message.to)) return;
    // One more is the probe before the window, and one what was sent before this term's answer.
    if (++mine.unanswered[message.to] <= settings_.raft.inflight_messages + 2) return;
    breaks(
        "a leader waits for answers",
        who(core.id()) + " sends " + raft::describe(message) + " after " +
            number(settings_.raft.inflight_messages) + " without an answer",
        "flood");
}

} // namespace promtact::raft_sim
