// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Syncs a log while a snapshot is written, synced, read and deleted.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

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

/// A paced snapshot is synced after each piece. A disk that drops to 20 MB/s writes one in 210 ms.
inline constexpr std::uint64_t piece_bytes = 4U << 20;

/// How to write one snapshot.
struct Load {
    std::uint64_t bytes = 0;
    bool paced = false;
    /// The snapshot is abandoned once a piece, written or read, takes this long...
    std::uint64_t piece_ns_max = UINT64_MAX;
    std::uint64_t write_ns_max = UINT64_MAX; // ...or writing has taken this long in all
    std::chrono::nanoseconds injected{};     // delays the log's first sync
};

/// One snapshot.
struct Round {
    std::uint64_t bytes = 0;
    std::array<std::uint64_t, phases.size()> took_ns{};
    std::array<Histogram, phases.size()> log_ns{};
    LogSync slowest{};
    bool paced = false;
    bool abandoned = false;
};

/// The files have no names, so they vanish with the process.
/// Requires: load.bytes is a positive number of MiB. Errors: those of the filesystem.
Result<Round> run_round(const GateContext& context, const Load& load);

} // namespace promtact::gates::disk_at_work
