// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// S2, S7, S11: a crash at the moment of sending would not break what the message promises.
#include <algorithm>
#include <utility>

#include "ghost.hpp"
#include "ghost_internal.hpp"

namespace promtact::raft_sim {

using Type = raft::MessageType;

void Ghost::on_send(const raft::Core& core, const raft::Message& message) {
    look_at_vote(core, message);
    look_at_promise(core, message);
    look_at_flood(core, message);
    if (message.type == Type::append && message.entries.size() > 1) see(Sight::batched);
}

/// S2: one vote a member and term, one's own included.
void Ghost::look_at_vote(const raft::Core& core, const raft::Message& message) {
    const bool own = message.type == Type::vote;
    if (!own && (message.type != Type::vote_reply || message.reject)) return;
    const raft::NodeId candidate = own ? core.id() : message.to;
    const auto [vote, fresh] = votes_.try_emplace({core.id(), message.term}, candidate);
    if (vote->second == candidate) return;
    breaks(
        "one vote a term",
        who(core.id()) + " votes for " + number(vote->second) + " and " + number(candidate) +
            " in term " + number(message.term),
        "two votes");
}

std::optional<engine::Broken> unkept_promise(const raft::Image& disk, const raft::Message& m) {
    bool kept = true;
    if (m.type != Type::pre_vote && m.type != Type::pre_vote_reply) kept = disk.hard.term >= m.term;
    if (m.type == Type::vote) kept = kept && (disk.hard.term > m.term || disk.hard.vote == m.from);
    if (m.type == Type::vote_reply && !m.reject)
        kept = kept && (disk.hard.term > m.term || disk.hard.vote == m.to);
    if (m.type == Type::append_reply && !m.reject) kept = kept && last_on(disk) >= m.index;
    // A newer snapshot may have taken the place of the one that the leader sent first.
    const raft::Index partial = disk.partial ? disk.partial->meta.index : 0;
    if (m.type == Type::snapshot_reply && !m.reject && m.hint > 0) {
        kept = kept && (disk.snapshot.index >= m.index || partial > m.index ||
                        (partial == m.index && disk.partial_state.size() >= m.hint));
    }
    if (kept) return std::nullopt;
    return engine::Broken{
        .text = raft::describe(m) + ", and the disk has term " + number(disk.hard.term) +
                ", vote " + number(disk.hard.vote) + ", entries up to " + number(last_on(disk)) +
                ", snapshot " + number(disk.snapshot.index) + " and " +
                number(disk.partial_state.size()) + " bytes of " + number(partial),
        .key = std::string(to_string(m.type))};
}

void Ghost::look_at_promise(const raft::Core& core, const raft::Message& m) {
    const raft::Image& disk = disk_of(core.id());
    raft::Term& term = durable_terms_[core.id() - 1];
    if (disk.hard.term < term)
        breaks("durable terms never fall", raft::describe(m), "durable term");
    term = std::max(term, disk.hard.term);
    auto unkept = unkept_promise(disk, m);
    if (unkept) breaks("promises are durable", std::move(unkept->text), std::move(unkept->key));
}

} // namespace promtact::raft_sim
