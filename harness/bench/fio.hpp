// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// fio as the peer of the commit path: the same file, the same blocks, the same order.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/gates/synced_file.hpp>

#include "bench/job.hpp"

namespace promtact::harness::bench {

/// What one run of fio said. Units: ns.
struct FioFigures {
    std::string version{};
    std::uint64_t operations = 0;
    std::uint64_t operations_per_second = 0;
    std::uint64_t write_p50 = 0; // submission to completion of a write
    std::uint64_t sync_p50 = 0;  // of a sync, only from the end of its submission to completion
    /// Mean time of an operation that is in neither: mostly the submission of its sync, which fio
    /// counts for writes only (see README.md).
    std::uint64_t unrecorded = 0;
    /// Of a write and its sync; fio keeps no histogram of the pair.
    [[nodiscard]] std::uint64_t operation_p50() const noexcept {
        return write_p50 + sync_p50 + unrecorded;
    }
};

/// What fio is asked to do, one write at a time, a sync after each.
struct FioJob {
    std::uint64_t operations = 0;
    std::uint64_t write_bytes = block_bytes; // of one write
    std::uint64_t region_bytes = 0; // of the file, from its start, again and again; 0: once
    SyncKind sync = SyncKind::fdatasync;
    std::string engine = "io_uring"; // with registered buffer and file; or "psync", "libaio"
    bool sync_flag = false;          // O_DSYNC, or O_SYNC for fsync, instead of a separate call
};

/// "psync+O_DSYNC", "io_uring+fdatasync".
std::string fio_mode(const FioJob& job);
/// The job in each of fio's ways to make every write durable.
std::vector<FioJob> durable_modes(const FioJob& job);
/// Whether the mode's thread is free while the disk works, as an event loop must be.
bool is_non_blocking(const FioJob& job) noexcept;

struct FioTrial {
    FioJob job{};
    std::uint64_t operations_per_second = 0;
};

/// The words that start fio: O_DIRECT, sequential over existing blocks.
std::vector<std::string> fio_words(const std::string& path, const FioJob& job);
/// Makes glibc 2.35 or later put a buffer of several pages on transparent huge pages, as the WAL
/// does. fio's own options for huge pages need a reserved pool.
std::vector<std::string> fio_environment(const FioJob& job);

/// Reads fio's JSON strictly: syntax, duplicate keys and every field used are checked.
/// Errors: format, naming what is missing or implausible.
Result<FioFigures>
parse_fio(std::string_view json, std::uint64_t operations, bool sync_flag = false);

/// "fio-3.33". Errors: unsupported, naming the package, when fio is not installed.
Result<std::string> fio_version();

/// Runs fio over the file. Errors: unsupported when fio is absent; io with fio's own words when it
/// failed; format.
Result<FioFigures> run_fio(const gates::SyncedFile& file, const FioJob& job);

/// Runs every durable mode three times, in turns, and returns their medians, the fastest first.
/// A mode that fails is left out. Errors: those of run_fio(), if every mode fails.
Result<std::vector<FioTrial>> rank_fio_modes(const gates::SyncedFile& file, const FioJob& job);

} // namespace promtact::harness::bench
