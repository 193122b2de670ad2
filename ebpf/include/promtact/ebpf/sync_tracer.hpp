// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Times a process's syncs in the kernel, and splits the slow ones by what they waited for.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include <promtact/base/mount_table.hpp>
#include <promtact/base/result.hpp>
#include <promtact/ebpf/sync_shared.h>

namespace promtact::ebpf {

/// Pins nothing, so the kernel drops its programs with the process. Used by one thread.
class SyncTracer {
  public:
    struct Options {
        std::uint32_t pid = 0; // in the caller's namespace; its children count too
        std::uint64_t slow_ns = 0;
        /// For a gate: each io_uring_enter is a sync, and fast syncs are not reported.
        bool own_syncs = false;
    };
    /// Calls that were not timed.
    struct Missed {
        std::uint64_t lost = 0; // a buffer was full
        std::uint64_t ring_calls = 0;
        std::uint64_t aio_calls = 0;
    };
    /// Timed calls that returned an error of the storage.
    struct Failed {
        std::uint64_t calls = 0;
        int first_errno = 0;
    };
    using Receiver = std::function<void(const promtact_timed_call&)>;

    /// Errors: denied without CAP_BPF and CAP_PERFMON; unsupported
    static Result<SyncTracer> load(const Options& options);
    /// Counts the requests of `disk` as those of `stack`.
    Result<void> join(DeviceNumber disk, DeviceNumber stack);
    /// Follows a stack's requests from now on, rather than from the first sync to it.
    Result<void> follow(DeviceNumber stack);
    /// Begins to time calls.
    void start() noexcept;

    /// Passes on the calls that returned since the last time. Never waits.
    void drain(const Receiver& receive);
    /// The call that has been in progress for longest, as if it returned now.
    [[nodiscard]] std::optional<promtact_timed_call> oldest_open_call() const;
    /// The names of promtact_timed_call::neighbour; empty if they are forgotten.
    [[nodiscard]] promtact_disk_user user(std::uint32_t process) const;
    [[nodiscard]] Missed missed() const noexcept;
    /// The totals since start().
    [[nodiscard]] Failed failed() const noexcept;
    /// As waitpid() gives it. Requires: the process has ended, and host_pid() is not 0
    [[nodiscard]] int exit_status() const noexcept;
    /// The process as the initial PID namespace and the records number it; 0 until it is seen.
    [[nodiscard]] std::uint32_t host_pid() const noexcept;

  private:
    struct State;
    struct Unload {
        void operator()(State* state) const noexcept;
    };
    std::unique_ptr<State, Unload> state_;
};

} // namespace promtact::ebpf
