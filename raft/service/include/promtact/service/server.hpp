// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One member of the replicated key-value service. Manual: docs/service/operations.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/wire/cluster_file.hpp>

namespace promtact::service {

/// How the WAL is written. `automatic` tries io_uring and falls back to pwrite and fdatasync.
enum class IoMode : std::uint8_t { automatic, uring, pwrite };

struct ServerOptions {
    wire::ClusterFile cluster{};
    std::uint64_t id = 0;
    IoMode io = IoMode::automatic;
    std::string version{};       // shown in status and metrics
    bool handle_signals = false; // stop on SIGTERM and SIGINT; reload certificates on SIGHUP
    /// Another thread may set it to stop the server. Checked at every tick.
    const std::atomic<bool>* stop = nullptr;
};

/// Runs the member on the calling thread until it is told to stop. A leader first transfers its
/// leadership. Events go to log_event().
/// Errors: invalid_argument (options, certificates, addresses); busy (the data directory is in
/// use); refused (it is foreign or was wiped); io, corrupt, format, no_space (storage)
Result<void> serve(const ServerOptions& options);

} // namespace promtact::service
