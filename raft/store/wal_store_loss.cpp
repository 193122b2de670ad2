// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A damaged tail may be a torn write or acknowledged data that decayed. Other members can restore
// entries, but not a term, vote, floor or incarnation: those are kept in the log's note.
#include <algorithm>

#include <promtact/store/wal_store.hpp>

namespace promtact::raft_store {
namespace {

/// The words of the note. Source: raft/store/FORMAT.md
struct NoteWord {
    static constexpr std::size_t term = 0, vote = 1, incarnation = 2, has_snapshot = 3;
    static constexpr std::size_t floor_term = 4, floor_index = 5, intact_end = 6;
};

/// Whether `later` has the term and vote of `earlier`, or ones that came after them.
bool supersedes(const raft::HardState& later, const raft::HardState& earlier) noexcept {
    if (later.term != earlier.term) return later.term > earlier.term;
    return earlier.vote == raft::no_node || later.vote == earlier.vote;
}

raft::HardState noted_state(const wal::LogNote& note) noexcept {
    return {.term = note[NoteWord::term], .vote = note[NoteWord::vote]};
}

} // namespace

bool WalStore::tail_is_suspect() const noexcept {
    const wal::ScanReport& found = log_.report();
    if (!found.super || found.segments.empty() || found.closed) return false;
    if (options_.suspect_every_crash || found.verdict == wal::Verdict::prefix) return true;
    // Part of a write is there, without the header of its frame or segment.
    if (!found.tail_zero && !found.segments.back().recycled) return true;
    if (found.super->highest_opened > found.end.segment) return true;
    if (found.super->note[NoteWord::intact_end] == found.end.next_lsn) return false;
    // Recovery records the end in SUPER before it covers a damaged tail, and the member record
    // follows. If that is missing, an interrupted recovery may have removed the evidence.
    return !found.super->clean && found.super->end.next_lsn == found.end.next_lsn;
}

/// Recovery's first write also says whether the tail was intact, so that a start that is then
/// interrupted or refused does not look like one that covered up damage.
void WalStore::note_tail() {
    const wal::ScanReport& found = log_.report();
    if (note_ || !found.super || log_.state() != wal::LogCore::State::opening) return;
    note_ = found.super->note;
    (*note_)[NoteWord::intact_end] = tail_is_suspect() ? 0 : found.end.next_lsn;
    log_.set_note(*note_);
}

/// The note is written after its records are durable, so a note that is ahead proves a loss.
void WalStore::restore_from_note() {
    const wal::LogNote& note = log_.durable_note();
    const raft::HardState noted = noted_state(note);
    const auto incarnation = static_cast<std::uint32_t>(note[NoteWord::incarnation]);
    bool lost = incarnation > member_.incarnation;
    member_.incarnation = std::max(member_.incarnation, incarnation);
    if (!supersedes(member_.hard, noted)) {
        member_.hard.term = noted.term;
        member_.hard.vote = noted.vote;
        lost = true;
    }
    member_.hard.floor = {note[NoteWord::floor_term], note[NoteWord::floor_index]};
    // In term 0 nothing was acknowledged.
    if ((lost || tail_is_suspect()) && member_.hard.term > 0) member_.hard.possible_loss = true;
}

/// No record refers to the snapshot of index 0, and a member that joined later never had one. For a
/// store from before the note existed, only the options can tell the two apart.
Result<void> WalStore::check_first_snapshot() const {
    const wal::LogNote& note = log_.durable_note();
    const bool expected = note[NoteWord::incarnation] == 0
                              ? options_.first.contains(options_.member)
                              : note[NoteWord::has_snapshot] != 0;
    if (!expected || snapshots_->any()) return {};
    return Error{
        Errc::corrupt, 0,
        "raft store: the snapshot with the cluster's configuration is missing or unreadable; "
        "restore the snapshot files or replace this member"};
}

wal::LogNote WalStore::note_of(const raft::HardState& hard) const noexcept {
    return {hard.term,       hard.vote,       member_.incarnation, had_snapshot_ ? 1U : 0U,
            hard.floor.term, hard.floor.index};
}

/// Copies the newest durable term, vote and floor. True when that starts a write. One write at a
/// time: a floor can fall and rise again, so an equal durable note alone would prove nothing.
bool WalStore::update_note() {
    if (log_.state() != wal::LogCore::State::ready) return false;
    if (state_ == State::opening) {
        if (opening_ != Opening::durable || log_.durable() != log_.last()) return false;
        note_ = note_of(member_.hard);
        return log_.set_note(*note_);
    }
    if (written_.empty() || log_.durable_note() != note_) return false;
    noted_ = noting_;
    const auto newest = std::find_if(written_.rbegin(), written_.rend(), [this](const Written& w) {
        return w.lsn <= log_.durable();
    });
    if (newest == written_.rend() || newest->lsn <= noted_) return false;
    note_ = note_of(newest->hard);
    noting_ = newest->lsn;
    if (log_.set_note(*note_)) return true;
    noted_ = noting_;
    return false;
}

} // namespace promtact::raft_store
