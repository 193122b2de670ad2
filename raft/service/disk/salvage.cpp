// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "salvage.hpp"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>
#include <variant>

#include <promtact/base/assert.hpp>
#include <promtact/raft/configuration_entry.hpp>
#include <promtact/store/replay.hpp>
#include <promtact/wal/log_core.hpp>

namespace promtact::service {
namespace {

/// Reads the intact records of a log, which come in runs between gaps.
class RemainsReader {
  public:
    RemainsReader(Salvage& remains, const raft::SnapshotMeta& snapshot)
        : remains_(remains), mark_(*remains.note.mark), snapshot_(snapshot),
          marked_end_(mark_.next_lsn) {}

    Result<void> take(wal::ExportItem item) {
        using Kind = wal::ExportItem::Kind;
        if (item.kind == Kind::gap && item.last >= marked_end_) end_is_known = false;
        if (item.kind != Kind::record) {
            end_run();
            return {};
        }
        const wal::RecordView view{item.lsn, item.tag, item.payload};
        PROMTACT_TRY_ASSIGN(const raft_store::Record record, raft_store::decode(view));
        std::visit([&](const auto& content) { see(content, item.lsn); }, record);
        PROMTACT_TRY(replay_.take(view));
        run_.push_back(std::move(item));
        return {};
    }

    bool end_is_known = true; // no record after the mark and the last entry is unreadable
    raft::Index base_needed = 0;
    bool possible_loss = false; // in the last hard state
    std::optional<raft_store::MemberRecord> owner{};

  private:
    void see(const raft_store::MemberRecord& record, wal::Lsn lsn) {
        owner = record;
        base_needed = std::max(base_needed, record.base);
        remains_.note.incarnation = std::max(remains_.note.incarnation, record.incarnation);
        see(record.hard, lsn);
    }
    void see(const raft::HardState& hard, wal::Lsn /*lsn*/) {
        possible_loss = hard.possible_loss;
        raft_store::Note& note = remains_.note;
        if (hard.term < note.term || (hard.term == note.term && note.vote != raft::no_node)) return;
        note.term = hard.term;
        note.vote = hard.vote;
    }
    void see(const raft_store::EntryRecord& entry, wal::Lsn lsn) {
        reach({entry.term, entry.index}, lsn);
    }
    void see(const raft_store::InstalledRecord& installed, wal::Lsn lsn) {
        base_needed = std::max(base_needed, installed.index);
        reach({installed.term, installed.index}, lsn);
    }
    static void see(const raft_store::RestRecord& /*rest*/, wal::Lsn /*lsn*/) {}

    void reach(raft::LogPosition position, wal::Lsn lsn) {
        remains_.highest = std::max(remains_.highest, position.index);
        if (position == raft::LogPosition{snapshot_.term, snapshot_.index}) anchored_ = true;
        if (lsn < marked_end_) return;
        mark_.reached = std::max(mark_.reached, position);
        end_is_known = true;
    }

    /// Keeps the last run that continues the snapshot. It must hold the snapshot's last entry,
    /// since entries that merely have the next index may have been replaced in a gap.
    void end_run() {
        const bool continues = (anchored_ || snapshot_.index == 0) &&
                               replay_.follows(snapshot_.index, snapshot_.term).value_or(false);
        const std::vector<raft::Entries> entries = replay_.entries();
        if (continues && !entries.empty()) {
            remains_.records = std::move(run_);
            remains_.commit = replay_.hard().commit;
            find_configuration(entries);
            const raft::Entries& last = entries.back();
            remains_.end = {last.term(last.size() - 1), last.last()};
        }
        run_.clear();
        replay_ = {};
        anchored_ = false;
    }

    void find_configuration(const std::vector<raft::Entries>& entries) {
        remains_.configuration = snapshot_.configuration;
        remains_.configuration_index = snapshot_.index;
        for (const raft::Entries& run : entries) {
            for (const raft::Entry& entry : run) {
                if (entry.kind != raft::EntryKind::configuration || entry.index <= snapshot_.index)
                    continue;
                remains_.configuration =
                    raft::decode_configuration_entry(entry.data)->configuration;
                remains_.configuration_index = entry.index;
            }
        }
    }

    Salvage& remains_;
    raft_store::SyncMark& mark_;
    const raft::SnapshotMeta& snapshot_;
    wal::Lsn marked_end_;
    raft_store::Replay replay_{};
    std::vector<wal::ExportItem> run_{};
    bool anchored_ = false;
};

/// Every round completes all requests, so a log that makes progress needs few of them.
template <class Done>
Result<void> pump_until(wal::LogCore& log, const Done& done) {
    for (int round = 0; round < 1'000'000; ++round) {
        if (log.state() == wal::LogCore::State::refused) return log.open_error();
        if (log.poisoned()) return log.poison();
        if (done()) return {};
        log.pump(0);
    }
    return Error{Errc::io, 0, "writing the rebuilt log makes no progress"};
}

Result<void>
append_record(wal::LogCore& log, std::span<const std::byte> payload, wal::RecordTag tag) {
    Result<wal::Lsn> lsn = wal::Lsn{0};
    PROMTACT_TRY(pump_until(log, [&] {
        lsn = log.append(payload, tag);
        return lsn || lsn.error().code != Errc::busy;
    }));
    return lsn ? Result<void>() : lsn.error();
}

} // namespace

/// Whatever this log has acknowledged is in the snapshot or replaced by it, so none of it is lost.
bool Salvage::gains_from(const Salvage& earlier) const {
    PROMTACT_ASSERT(earlier.base == base);
    const raft_store::Note& then = earlier.note;
    const bool precedes =
        then.incarnation <= note.incarnation &&
        (then.term < note.term ||
         (then.term == note.term && (then.vote == raft::no_node || then.vote == note.vote)));
    return behind_snapshot && precedes && earlier.end.index > base &&
           earlier.end <= note.mark->reached;
}

void Salvage::take_entries(Salvage earlier) {
    PROMTACT_ASSERT(gains_from(earlier));
    records = std::move(earlier.records);
    commit = earlier.commit;
    configuration = std::move(earlier.configuration);
    configuration_index = earlier.configuration_index;
    end = earlier.end;
}

Result<std::optional<Salvage>> read_remains(
    Storage& log, const std::optional<raft::SnapshotMeta>& snapshot,
    const raft_store::StoreOptions& options) {
    const std::optional<Salvage> nothing;
    wal::LogScan scan(log, {});
    scan.run();
    const wal::ScanReport& found = scan.report();
    const bool refused = found.verdict == wal::Verdict::refuse;
    if (refused && errc_of(found.refusal) != Errc::corrupt) return nothing;
    if (!found.super || found.slots_damaged != 0 || found.replacing) return nothing;
    const raft::SnapshotMeta kept =
        snapshot.value_or(raft::SnapshotMeta{.configuration = options.first});
    Salvage remains{
        .note = raft_store::decode_note(
            found.super->note, std::max(found.super->end.next_lsn, found.super->first_live_lsn)),
        .segment_bytes = found.super->segment_bytes,
        .base = kept.index,
        .configuration = kept.configuration,
        .configuration_index = kept.index,
        .end = {kept.term, kept.index}};
    raft_store::Note& note = remains.note;
    if (note.incarnation == 0) return nothing;
    if (!note.mark) note.mark = raft_store::SyncMark{.bounds_loss = false};

    RemainsReader reader(remains, kept);
    wal::ExportReader lines;
    Result<wal::ExportTally> exported =
        wal::export_log(log, {.salvage = true}, [&](std::string_view line) -> Result<void> {
            PROMTACT_TRY_ASSIGN(wal::ExportItem item, lines.read(line.substr(0, line.size() - 1)));
            return reader.take(std::move(item));
        });
    // Without any segment, SUPER still has the term, the vote and the sync mark.
    if (refused && !exported && exported.error().code == Errc::not_found)
        exported = wal::ExportTally{.end_unknown = true};
    PROMTACT_TRY_ASSIGN(const wal::ExportTally tally, std::move(exported));
    const bool lacks_snapshot = kept.index < reader.base_needed || (note.has_snapshot && !snapshot);
    const bool foreign = reader.owner && (reader.owner->cluster != options.cluster ||
                                          reader.owner->member != options.member);
    if (foreign || tally.conflicts != 0) return nothing;

    raft_store::SyncMark& mark = *note.mark;
    remains.damaged = refused || lacks_snapshot;
    remains.behind_snapshot = kept.index > 0 && reader.possible_loss &&
                              remains.highest <= kept.index && mark.reached.term >= kept.term &&
                              mark.reached.index >= kept.index;
    mark.reached =
        std::max({mark.reached, {note.floor.term, reader.base_needed}, {kept.term, kept.index}});
    mark.bounds_loss = mark.bounds_loss && reader.end_is_known && !tally.end_unknown &&
                       (found.super->clean || !options.suspect_every_crash);
    note.floor.term = mark.reached.term;
    if (note.term < mark.reached.term) { // entries are written before their term
        note.term = mark.reached.term;
        note.vote = raft::no_node;
    }
    note.has_snapshot = kept.configuration != raft::Configuration{};
    note.intact_end = 0;
    return std::optional(std::move(remains));
}

Result<void>
write_remains(Storage& empty, const Salvage& remains, const raft_store::StoreOptions& options) {
    wal::LogOptions settings = options.log;
    settings.open = wal::LogOptions::Open::create;
    settings.segment_bytes = remains.segment_bytes;
    wal::AlignedBytes arena(wal::LogCore::arena_bytes(settings), wal::block_bytes);
    wal::LogCore log(empty, settings, arena.span());
    PROMTACT_TRY(pump_until(log, [&] { return log.state() == wal::LogCore::State::ready; }));
    for (const wal::ExportItem& record : remains.records)
        PROMTACT_TRY(append_record(log, record.payload, record.tag));
    raft_store::Note note = remains.note;
    const raft_store::MemberRecord member{
        .cluster = options.cluster,
        .member = options.member,
        .incarnation = note.incarnation,
        .hard = {note.term, note.vote, remains.commit, note.term > 0},
        .base = remains.base};
    std::vector<std::byte> bytes;
    const wal::RecordTag tag = raft_store::encode(member, bytes);
    PROMTACT_TRY(append_record(log, bytes, tag));
    note.mark->next_lsn = log.last() + 1;
    log.set_note(raft_store::encode_note(note));
    log.close();
    return pump_until(log, [&] { return log.state() == wal::LogCore::State::closed; });
}

} // namespace promtact::service
