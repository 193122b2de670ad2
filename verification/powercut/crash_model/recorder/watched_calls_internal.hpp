// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The system calls that the recorder's seccomp filter reports.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include <linux/seccomp.h>

#include <promtact/crash_model/mount.hpp>
#include <promtact/trace/seccomp_filter.hpp>

namespace promtact::crash_model {

/// On a local file system, a signal handler interrupts none of these.
enum class Watched : std::uint8_t {
    sync,
    syncfs,
    msync,
    msync_32,
    sync_file_range,
    fallocate,
    fsync,
    mmap,
    truncate,
    reflink,
    sigaction,
    ptrace,
    async_setup,
    listener,
    fiemap,
    no_wait,
    direct_alignment,
    read, // of anything; a signal does interrupt that of a pipe or a socket
    tmpfile,
    open,
    close,
    output, // a write to descriptor 1, which may be an acknowledgement
};

/// Whether this architecture and this kernel can report calls.
bool can_watch_calls();
/// The recorder's filter.
trace::SeccompProgram watch_calls(const RecordOptions& options);
/// A filter that reports just these calls of the native architecture.
trace::SeccompProgram watch_numbers(std::span<const int> calls);
/// Installs either in the calling thread. Returns its listener, or -1 with errno set.
/// Async-signal-safe.
int install_listener(const trace::SeccompProgram& filter) noexcept;
/// Empty if the filter never reports this call.
std::optional<Watched> watched_as(const seccomp_data& call);

} // namespace promtact::crash_model
