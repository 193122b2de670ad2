// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Times a server's syncs and waits in the kernel, and splits the slow ones by their causes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>

#include <promtact/base/host/mount_table.hpp>
#include <promtact/base/result.hpp>
#include <promtact/ebpf/sync_shared.h>

namespace promtact::ebpf {

/// Pins nothing, so the kernel drops its programs with the process. Used by one thread.
class SyncTracer {
  public:
    struct Options {
        std::uint64_t slow_ns = 0;
        std::uint64_t slow_wait_ns = UINT64_MAX; // outside syncs, writes and pauses
        /// For a gate: each io_uring_enter is a sync, and fast syncs are not reported.
        bool own_syncs = false;
    };
    /// Calls that were not timed.
    struct Missed {
        std::uint64_t lost = 0;     // a buffer was full
        std::uint64_t requests = 0; // of io_uring or AIO, whose start or end was not seen
    };
    /// Calls that returned an error of the storage or of a limit.
    struct Failed {
        std::uint64_t calls = 0;
        int first_errno = 0;
    };
    using Receiver = std::function<void(const promtact_timed_call&)>;
    using ExitReceiver = std::function<void(const promtact_exit&)>;

    /// Errors: denied without CAP_BPF and CAP_PERFMON; unsupported
    static Result<SyncTracer> load(const Options& options);
    /// Counts the requests of `disk` as those of `stack`.
    Result<void> join(DeviceNumber disk, DeviceNumber stack);
    /// Follows a stack's requests from now on, rather than from the first sync to it.
    Result<void> follow(DeviceNumber stack);
    /// Watches a process of the caller's namespace, and all that it starts from now on. Returns
    /// its PID in the initial namespace, which all records use, or 0 if it has ended.
    Result<std::uint32_t> adopt(std::uint32_t pid);
    /// Those with a watched thread.
    [[nodiscard]] std::set<std::uint32_t> processes() const;
    /// Stops watching them, and forgets the requests of processes that have ended.
    void release(const std::set<std::uint32_t>& processes);

    /// Passes on the calls, waits and processes that ended since the last time. Never waits.
    void drain(const Receiver& receive, const ExitReceiver& receive_exit);
    /// Passes on each thread's call or wait that is already slow, as if it ended now.
    void open_calls(const Receiver& receive) const;
    /// The oldest asynchronous request whose completion has not been seen. Its time is not split.
    [[nodiscard]] std::optional<promtact_timed_call> oldest_request() const;
    /// True if the server has set up io_uring or AIO.
    [[nodiscard]] bool asynchronous() const noexcept;
    /// The names of promtact_timed_call::neighbour; empty if they are forgotten.
    [[nodiscard]] promtact_disk_user user(std::uint32_t process) const;
    [[nodiscard]] Missed missed() const noexcept;
    /// The totals since load().
    [[nodiscard]] Failed failed() const noexcept;

  private:
    struct State;
    struct Unload {
        void operator()(State* state) const noexcept;
    };
    std::unique_ptr<State, Unload> state_;
};

} // namespace promtact::ebpf
