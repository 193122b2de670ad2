// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reading what can be read of a log that is refused.
#pragma once

#include <promtact/wal/export.hpp>

namespace promtact::wal {

struct SalvageOptions {
    std::uint32_t file = LogScan::segment_file; // the file number to read through
    Lsn stop_at = lsn_last + 1;                 // nothing from this LSN on is written
    /// Called for each record of the intact prefix, with the number in its file's name.
    std::function<void(const RecordView&, std::uint64_t segment)> on_prefix{};
};

struct Salvaged {
    enum class End : std::uint8_t {
        known,
        unproven, // the evidence of where the log ended is damaged
        cut_off,  // the newest file stops where more frames may have been
    };
    End end = End::unproven;
    Lsn prefix_end = ~Lsn{0};    // every live LSN below is intact and part of one history
    std::uint64_t stranded = 0;  // intact records from prefix_end on
    std::uint64_t conflicts = 0; // as ExportTally::conflicts
    std::uint64_t largest_file_bytes = 0;
    bool newest_found = false; // the segment that SUPER names last is there
};

/// Writes every record with a valid checksum in LSN order, and a gap for what is missing up to
/// where the log is known to have reached.
/// Errors: not_found, format, denied; those of the sink. Read errors of segments are gaps.
Result<Salvaged> salvage_log(
    Storage& storage, const ScanReport& report, ExportWriter& writer,
    const SalvageOptions& options);

} // namespace promtact::wal
