// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member does about rollbacks: it keeps its Witness on disk, and acts on what that and its
// ForkWatch find.
#include <algorithm>

#include <promtact/base/log.hpp>
#include <promtact/store/note.hpp>

#include "replica/replica.hpp"

namespace promtact::service {

/// A wal/ on a volume of its own can go back alone, and then our own file shows that.
void Replica::restore_witness(const raft::Recovered& recovered) {
    const wire::Report stored = witness_file_.load();
    witness_.restore(stored);
    forks_.start(recovered, witness_.committed().index);
    notice_rollback(options_.id, stored);
}

void Replica::hear_witness(raft::NodeId peer, const wire::Report& report) {
    const bool was_forked = forks_.forked(peer);
    forks_.hear(peer, report, witness_.committed());
    if (!forks_.forked(peer)) {
        witness_.hear(peer, report);
        return notice_rollback(peer, report);
    }
    if (was_forked) return;
    log_event(
        LogLevel::error,
        "a peer has committed other entries, so one side has lost acknowledged writes",
        {{"node", options_.id}, {"peer", peer}});
}

void Replica::notice_rollback(raft::NodeId witness, const wire::Report& report) {
    const std::optional<wire::Sighting> proof = witness_.proof_of_rollback(report, known_loss_);
    if (!proof || diverged()) return;
    if (core_.configuration().voters == std::vector{options_.id}) return; // nobody could repair it
    const raft::Term highest = std::ranges::max(report.sightings, {}, &wire::Sighting::term).term;
    // The core would wait for the position for ever, even if nobody has it. See member_ahead().
    if (proof->committed.term > highest || !core_.rolled_back(highest, {})) return;
    synced_ = std::max(synced_, proof->committed);
    known_loss_ = std::max(known_loss_, synced_);
    PROMTACT_ASSERT(!witness_.proof_of_rollback(report, known_loss_));
    host_.note(Event::rolled_back);
    log_event(
        LogLevel::warn, "this member's data was rolled back; waiting for a leader to repair it",
        {{"node", options_.id},
         {"witness", witness},
         {"seen_start", proof->start},
         {"seen_index", proof->committed.index},
         {"start", core_.options().incarnation},
         {"last_index", core_.log().last()}});
}

/// A member counts with what it reports, and until then with what it was last seen to hold.
/// With "strictRecovery", entries count even if their holder has lost them since.
raft::NodeId Replica::member_ahead() const {
    const raft::LogPosition end{core_.log().last_term(), core_.log().last()};
    for (const auto& [id, reached] : witness_.reached()) {
        if (reached <= end) continue;
        // Only a stale WITNESS has seen an unknown member, or a removed one beyond our log.
        const bool removed = addresses_.contains(id) && !core_.configuration().contains(id);
        const auto heard = forks_.peers().find(id);
        if (!directory_.identity().instances.contains(id)) continue;
        if (heard == forks_.peers().end()) {
            if (id == options_.id ? cluster_.strict_recovery : !removed) return id;
            continue;
        }
        const ForkWatch::Peer& peer = heard->second;
        if (peer.forked || (peer.standing && peer.standing->diverged)) continue;
        if (peer.committed > end || cluster_.strict_recovery) return id;
    }
    return raft::no_node;
}

/// Call it after a check of the log's files. No write and no message waits for the file.
void Replica::update_witness(bool closing) {
    if (log_watch_.lost()) return;
    const wal::LogCore& log = store().log();
    witness_.advance(raft_store::decode_note(log.durable_note(), log.last()).term);
    if (!witness_file_.settle(closing)) return;
    if (!witness_.take_news() && !closing && now() < witness_due_) return;
    witness_due_ = now() + election_timeout();
    witness_file_.save(witness_.to_store());
    if (closing) witness_file_.settle(true);
}

} // namespace promtact::service
