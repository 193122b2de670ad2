// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A damaged tail may be a torn write or acknowledged data that decayed. Other members can restore
// entries, but not a term, a vote or an incarnation: those have a second copy in the log's note.
#include <algorithm>

#include <promtact/store/wal_store.hpp>

namespace promtact::raft_store {
namespace {

/// The words of the note. Source: raft/store/FORMAT.md
struct NoteWord {
    static constexpr std::size_t term = 0, vote = 1, incarnation = 2, has_snapshot = 3;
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
    // Recovery records the end in SUPER before it covers a damaged tail, and the member record
    // follows. If that is missing, an interrupted recovery may have removed the evidence.
    return !found.super->clean && found.super->end.next_lsn == found.end.next_lsn;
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
    // In term 0 nothing was acknowledged.
    if ((lost || tail_is_suspect()) && member_.hard.term > 0) member_.hard.possible_loss = true;
}

/// No record refers to the snapshot of index 0, and a member that joined later never had one. For a
/// store from before the note existed, only the options can tell the two apart.
Result<void> WalStore::check_first_snapshot() const {
    const wal::LogNote& note = log_.durable_note();
    const bool expected = note == wal::LogNote{} ? options_.first.contains(options_.member)
                                                 : note[NoteWord::has_snapshot] != 0;
    if (!expected || snapshots_->any()) return {};
    return Error{
        Errc::corrupt, 0,
        "raft store: the snapshot with the cluster's configuration is missing or unreadable; "
        "restore the snapshot files or replace this member"};
}

wal::LogNote WalStore::note_of(const raft::HardState& hard) const noexcept {
    return {hard.term, hard.vote, member_.incarnation, had_snapshot_ ? 1U : 0U};
}

bool WalStore::is_noted(const raft::HardState& hard) const noexcept {
    return supersedes(noted_state(log_.durable_note()), hard);
}

/// Copies the newest durable term and vote. True when that starts a write.
bool WalStore::update_note() {
    if (log_.state() != wal::LogCore::State::ready) return false;
    if (state_ == State::opening) {
        return opening_ == Opening::durable && log_.durable() == log_.last() &&
               log_.set_note(note_of(member_.hard));
    }
    if (is_noted(member_.hard)) return false;
    const auto newest = std::find_if(written_.rbegin(), written_.rend(), [this](const Written& w) {
        return w.lsn <= log_.durable();
    });
    return newest != written_.rend() && log_.set_note(note_of(newest->hard));
}

} // namespace promtact::raft_store
