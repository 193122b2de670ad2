// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member does with its Witness: it keeps it on disk, and acts on what it finds.
#include <algorithm>

#include <promtact/base/log.hpp>
#include <promtact/store/note.hpp>

#include "replica/replica.hpp"

namespace promtact::service {

/// A wal/ on a volume of its own can go back alone, and then our own file shows that.
void Replica::restore_witness() {
    const wire::Report stored = witness_file_.load();
    witness_.restore(stored);
    notice_rollback(options_.id, stored);
}

void Replica::hear_witness(raft::NodeId peer, const wire::Report& report) {
    const bool was_forked = witness_.forked().contains(peer);
    witness_.hear(peer, report);
    if (!witness_.forked().contains(peer)) return notice_rollback(peer, report);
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
    if (!core_.rolled_back(highest, proof->committed)) return;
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
