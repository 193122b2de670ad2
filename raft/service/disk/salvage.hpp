// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What can still be read of a store that is refused as corrupt, and a new log made of it.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/storage.hpp>
#include <promtact/store/note.hpp>
#include <promtact/store/options.hpp>
#include <promtact/store/record.hpp>
#include <promtact/wal/export.hpp>

namespace promtact::service {

/// The exact term and vote, how far the log had come, and a log that this member once had.
struct Salvage {
    raft_store::Note note{}; // its mark is set, but not the mark's LSN
    std::uint64_t segment_bytes = 0;
    raft::Index base = 0; // of the snapshot that the records follow
    raft::Index commit = 0;
    std::vector<wal::ExportItem> records{};
    raft::Configuration configuration{}; // the latest in the snapshot and the records
    raft::Index configuration_index = 0;
    raft::LogPosition end{}; // of the snapshot and the records
    raft::Index highest = 0; // of any entry that can be read, among the records or not
    /// The log is damaged, or lacks its snapshot.
    bool damaged = false;
    /// The log ends at or before the snapshot, and says itself that it has lost entries up to
    /// there. Files that do not fit together otherwise may be an old copy, with an old vote.
    bool behind_snapshot = false;

    /// Whether the entries of a log that this member had before continue the snapshot further.
    [[nodiscard]] bool gains_from(const Salvage& earlier) const;
    /// Keeps the term, the vote and the mark. Requires: gains_from(earlier)
    void take_entries(Salvage earlier);
};

/// Reads the log and changes nothing. `snapshot` is the newest intact one. Nothing if the term and
/// vote are uncertain, or if the log is another member's.
Result<std::optional<Salvage>> read_remains(
    Storage& log, const std::optional<raft::SnapshotMeta>& snapshot,
    const raft_store::StoreOptions& options);

/// Writes a log that opens with a possible loss. Requires: `empty` completes requests when polled
/// Durable: yes. Errors: no_space, io
Result<void>
write_remains(Storage& empty, const Salvage& remains, const raft_store::StoreOptions& options);

} // namespace promtact::service
