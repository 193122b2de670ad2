// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "promises.hpp"

#include <string>

#include "ghost_internal.hpp"

namespace promtact::raft_sim {

using Type = raft::MessageType;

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

} // namespace promtact::raft_sim
