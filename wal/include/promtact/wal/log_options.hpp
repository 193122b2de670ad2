// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a log is told when it opens, and what it says of itself.
#pragma once

#include <cstdint>

#include <promtact/wal/scan.hpp>

namespace promtact::wal {

struct LogOptions {
    enum class Open : std::uint8_t { existing, create, either };

    Open open = Open::existing;
    LogUuid uuid{};            // of a log that is created
    std::uint64_t entropy = 0; // fresh random bits for every open: the salts come from it
    std::uint64_t segment_bytes = std::uint64_t{64} << 20; // of a log that is created
    Layout layout = Layout::variable;                      // of a log that is created
    Lsn first_lsn = 1; // of a log that is created: that of its first record, 1 to lsn_last
    std::uint32_t frame_bytes_max = 640U << 10;    // whole blocks, at most 1 MiB
    std::uint32_t pipeline_depth = 4;              // writes in flight, and frames in each, 1..16
    std::uint32_t syncs_max = 1;                   // syncs in flight, 1 or 2
    std::uint32_t spares = 2;                      // unused segments kept ready, 2..8
    bool recycle = true;                           // make spares of released segments
    std::uint32_t zero_chunk_bytes = 512U << 10;   // a spare is zeroed in pieces of this size
    std::uint64_t watermark_delay_ns = 10'000'000; // of idleness before one is written
    std::uint64_t space_retry_ns = 1'000'000'000;  // after the device was full
    ScanOptions scan{};
    /// Zero-fills a recycled segment like a new one. That doubles the bytes written, but recovery
    /// never finds stale blocks that it cannot tell from a damaged frame.
    bool zero_recycled = false;
};

/// What became of a run of appended records.
struct AppendDone {
    enum class Outcome : std::uint8_t {
        durable,       // acknowledged
        indeterminate, // in flight when the log was poisoned: may be found at the next open, or not
        failed,        // never handed to the storage: will not be found
    };
    Lsn first = 0;
    Lsn last = 0;
    Outcome outcome = Outcome::durable;
    friend bool operator==(const AppendDone&, const AppendDone&) = default;
};

struct LogStats {
    std::uint64_t frames = 0;
    std::uint64_t bytes_written = 0; // frames with their padding and segment headers
    std::uint64_t syncs = 0;         // of segments
    std::uint64_t rewrites = 0;      // after EAGAIN or a short write
    std::uint64_t watermarks = 0;
    std::uint64_t rotations = 0;
    std::uint64_t spares_made = 0;
    std::uint64_t spares_recycled = 0;
    std::uint64_t segments_released = 0;
};

} // namespace promtact::wal
