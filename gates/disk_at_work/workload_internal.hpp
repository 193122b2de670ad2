// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Syncs a log while a snapshot is written, synced, read and deleted.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <vector>

#include <promtact/gates/gate.hpp>

namespace promtact::gates::disk_at_work {

enum Phase : std::uint8_t { writing, syncing, reading, deleting };
inline constexpr std::array phases{writing, syncing, reading, deleting};
inline constexpr std::array<const char*, phases.size()> phase_names{
    "write", "sync", "read", "delete"};

/// One append to the log with its fdatasync.
struct LogSync {
    std::uint64_t took_ns = 0;
    std::uint64_t paused_ns = 0; // the part in which the host did not run this process
    Phase phase = writing;       // that it overlapped most
};

/// How to write one snapshot.
struct Load {
    std::uint64_t bytes = 0;
    /// The gradual load syncs after each piece of this size, and times the log for each. 0: the
    /// file is synced once, and the limits below do not apply.
    std::uint64_t piece_bytes = 0;
    std::uint64_t slow_ns = UINT64_MAX;  // a piece is slow if it holds its disk for this long
    std::uint64_t slow_allowed = 0;      // one more slow piece abandons the file...
    std::uint64_t fatal_ns = UINT64_MAX; // ...and so does one that is this slow
    std::chrono::nanoseconds injected{}; // delays the log's first sync
};

/// The slowest syncs of one log during one file of the gradual load.
struct Waits {
    std::uint64_t fixed_ns = 0;            // beside a sync of one block, which no size multiplies
    std::vector<std::uint64_t> piece_ns{}; // beside each piece
    std::uint64_t delete_ns = 0;
    std::uint64_t slowest_ns = 0; // in any phase
};

/// One snapshot.
struct Round {
    std::uint64_t bytes = 0; // written
    std::array<std::uint64_t, phases.size()> took_ns{};
    std::array<Histogram, phases.size()> log_ns{};
    LogSync slowest{};
    Load load{};
    std::uint64_t unread_bytes = 0;
    bool abandoned = false;
    Waits log{};
    /// Of a log beside the snapshot, which stands for the other users of that disk. It equals `log`
    /// unless the snapshots have their own directory.
    Waits beside{};
};

/// The profile's, or else that of the log.
std::filesystem::path snapshot_directory(const GateContext& context);

/// The files have no names, so they vanish with the process.
/// Requires: load.bytes is a positive number of MiB. Errors: those of the filesystem.
Result<Round> run_round(const GateContext& context, const Load& load);

} // namespace promtact::gates::disk_at_work
