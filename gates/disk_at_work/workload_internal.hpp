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

/// One snapshot.
struct Round {
    std::uint64_t bytes = 0;
    std::array<std::uint64_t, phases.size()> took_ns{};
    std::array<Histogram, phases.size()> log_ns{};
    LogSync slowest{};
};

/// The files have no names, so they vanish with the process. `injected` delays the log's first
/// sync. Requires: bytes is a positive number of MiB. Errors: those of the filesystem.
Result<Round>
run_round(const GateContext& context, std::uint64_t bytes, std::chrono::nanoseconds injected);

} // namespace promtact::gates::disk_at_work
