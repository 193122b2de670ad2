// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// S2, S7, S11: a crash at the moment of sending would not break what the message promises.
#include <algorithm>
#include <utility>

#include "ghost.hpp"
#include "ghost_internal.hpp"
#include "promises.hpp"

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
