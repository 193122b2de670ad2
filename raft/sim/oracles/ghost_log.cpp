// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// S3, S5, S16, S17: entries, what is applied, what is answered.
#include <algorithm>

#include "ghost.hpp"
#include "ghost_internal.hpp"

namespace promtact::raft_sim {

void Ghost::on_entries(const raft::Core& core, const raft::Entries& entries) {
    const raft::Log& log = core.log();
    raft::Term before = log.term(entries.first() - 1).value_or(0);
    cut_configurations(life(core.id()), entries.first());
    for (const raft::Entry& entry : entries) {
        look_at_entry(core, entry, before);
        if (entry.kind == raft::EntryKind::configuration) look_at_change(core, entry);
        before = entry.term;
    }
}

/// S3: an index and a term name one entry, with one entry before it.
void Ghost::look_at_entry(const raft::Core& core, const raft::Entry& entry, raft::Term before) {
    const Written written{entry.term, content_of(entry), before};
    if (written_.size() <= entry.index) written_.resize(entry.index + 1);
    Written* known = &written_[entry.index];
    if (known->term != 0 && known->term != entry.term) known = &other_[{entry.index, entry.term}];
    if (known->term == 0) {
        *known = written;
        return;
    }
    const bool base = entry.index - 1 <= core.log().base(); // its term may be known no longer
    if (known->content == written.content && (base || known->before == before)) return;
    breaks(
        "logs that agree at an entry agree before it",
        who(core.id()) + " has another entry " + number(entry.index) + " of term " +
            number(entry.term),
        "log matching");
}

Ghost::Applied& Ghost::applied_at(raft::Index index) {
    if (applied_.size() <= index) applied_.resize(index + 1);
    return applied_[index];
}

/// S5: what was applied at an index is what everybody applies there, for ever.
void Ghost::on_apply(const raft::Core& core, const raft::Entry& entry) {
    Applied& known = applied_at(entry.index);
    const Digest128 content = content_of(entry);
    if (known.term == 0) {
        known.term = entry.term;
        known.content = content;
        if (entry.kind == raft::EntryKind::configuration) note_committed(entry);
    } else if (known.term != entry.term || known.content != content) {
        breaks(
            "an index holds one committed entry",
            who(core.id()) + " applies another at " + number(entry.index), "two entries");
    }
    if (entry.index > committed_) {
        breaks(
            "what is applied is committed",
            who(core.id()) + " applies entry " + number(entry.index) + ", committed is " +
                number(committed_),
            "applied");
    }
}

/// S14, S17: replicas with the same log up to here are in the same state.
void Ghost::on_digest(raft::NodeId member, raft::Index index, const Digest128& digest) {
    Applied& known = applied_at(index);
    if (!known.has_state) {
        known.state = digest;
        known.has_state = true;
    }
    if (known.state == digest) return;
    breaks(
        "replicas agree", who(member) + " is in another state after entry " + number(index),
        "state");
}

/// S17: a request of a session is carried out once.
void Ghost::on_request(raft::NodeId member, raft::Index index, const kv::Request& request) {
    const auto [first, fresh] = requests_.try_emplace({request.session, request.number}, index);
    if (first->second == index) return;
    breaks(
        "a request is carried out once",
        who(member) + " carries out request " + number(request.number) + " of session " +
            number(request.session) + " at " + number(first->second) + " and " + number(index),
        "twice");
}

/// S16: a read sees all that was committed when it was asked, and only what is applied.
void Ghost::on_read(raft::NodeId member, const ServedRead& read) {
    if (!read.asked)
        return breaks("reads see what was committed", who(member) + " answers twice", "twice");
    if (core_of(member).role() != raft::Role::leader) see(Sight::follower_read);
    if (read.index < read.committed) {
        breaks(
            "reads see what was committed",
            who(member) + " reads at " + number(read.index) + ", and " + number(read.committed) +
                " was committed when it was asked",
            "stale");
    }
    if (read.applied < read.index) {
        breaks(
            "reads see what was committed",
            who(member) + " reads at " + number(read.index) + " with " + number(read.applied) +
                " applied",
            "early");
    }
}

} // namespace promtact::raft_sim
