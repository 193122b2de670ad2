// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rounds of a run, and how the stream rises on a disk that another program may use. Reads no
// clock and no file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// Keeps a fast disk busy. If burst credit ends at 30 MB/s, it holds the disk for 70 ms.
inline constexpr std::uint32_t write_bytes_max = 2U << 20;

/// The size of the next write, after one of `bytes` that took so long.
std::uint64_t next_write_bytes(std::uint64_t bytes, std::uint64_t took_ns, const Load& load);
/// The size of the next piece, after one of `bytes` that added so much to the time of a sync.
std::uint64_t
next_piece_bytes(std::uint64_t bytes, std::uint64_t sync_ns, const Load& load, bool direct);

/// What the gate can still afford.
struct Allowance {
    std::uint64_t file_bytes = 0;  // of all files together, including the deleted ones
    std::uint64_t total_bytes = 0; // of all rounds, including the earlier ones
    std::uint64_t bytes_min = 0;   // it goes on until it has written this much
};

/// True if the stream had to stop, because it may have been what stalled the disk.
bool ended_by_stalls(std::span<const Round> rounds);
/// The rounds at the end that were to write over half as much as the last. Requires: there is a
/// round
std::span<const Round> last_step(std::span<const Round> rounds);

/// The next round; nothing if the rate is known, or if more could stall another program.
std::optional<Load>
next_load(std::span<const Round> earlier, const Allowance& allowed, const Profile& profile);

/// The space for snapshots.
struct Room {
    std::uint64_t free_bytes = 0;
    std::uint64_t stream_bytes = 0; // Allowance::file_bytes
};
/// The next round of the stream or the full load, `elapsed` after the first began.
std::optional<Load> load_after(
    std::span<const Round> earlier, std::chrono::nanoseconds elapsed, const GateOptions& options,
    const Room& room);

} // namespace promtact::gates::disk_at_work
