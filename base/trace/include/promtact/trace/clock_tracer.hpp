// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shifts the clocks of an unmodified program and its descendants. Time namespaces do not cover
// CLOCK_REALTIME, and a preloaded library misses static and Go programs. So the processes start
// without the vDSO, a seccomp filter stops the system calls that involve a clock, and a tracer
// answers them. Functions that return an int give 0 or an errno, which is ENOSYS unless the
// architecture is x86-64 or arm64. The counterpart of `rdtsc` on arm64 is not shifted.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include <promtact/base/os/process.hpp>
#include <promtact/trace/seccomp_filter.hpp>

namespace promtact::process {

/// A source of time that no tracer can shift: a file such as /proc/uptime, or a socket's timeout.
enum class UnshiftedTime : std::uint8_t { none, clock_file, socket_timeout };

/// What a tracer shares with the owner of the clock. It may lie in shared memory.
struct TracedClock {
    std::atomic<std::int64_t> offset_ns = 0;
    std::atomic<std::uint64_t> reads = 0;
    std::atomic<bool> missed = false; // a process may have used the host's clock, as 32-bit ones do
    std::atomic<UnshiftedTime> unshifted{}; // the last one used under fork_under_clock_tracer()

    // For pass_time().
    std::atomic<bool> may_wait = false; // the program has started a thread, a timed wait or a timer
    std::atomic<std::int64_t> step_ns = 0;
    std::atomic<std::uint32_t> stepping = 0; // a futex, which the tracer clears
    std::atomic<std::uint64_t> step_stops = 0;

    /// Under serve_traced_calls(), a change of the offset has left a timer at its old deadline.
    std::atomic<bool> timer_missed = false;
    /// Under serve_traced_calls(), the tracer calls this while a thread is stopped for a signal.
    void (*before_signal)(int thread) = nullptr;
    /// As `may_wait`, but a new process alone does not count.
    std::atomic<bool> waits_or_threads = false;
};

/// Makes the calling thread the tracer of a process that has yet to execute the program.
int attach_clock_tracer(int pid);
/// The filter that this process installs once it is traced. It stops only the wall clock.
trace::SeccompProgram wall_clock_filter();

/// The rules for all clocks and timeouts. Clocks of CPU time then count the tracer's.
trace::SeccompFilter all_clock_rules();
/// Starts a tracer from Options::before_exec, with all clocks and without privileges. The started
/// Process becomes the tracer, and the program its child. The tracer exits with the program's
/// status, and kills the program on SIGTERM. It also shifts `rdtsc`, and refuses io_uring.
/// Requires: the clock is in shared memory, and the caller of Process::start() has no other threads
/// Requires: `filter` is compiled from all_clock_rules()
int fork_under_clock_tracer(TracedClock& clock, const trace::SeccompProgram& filter);
/// Lets time pass for such a program. Once all its threads are blocked, its clocks advance, its
/// timed waits end and its timers fire. Returns when the threads are blocked again, with the number
/// of stops that the busiest one has made for the tracer. Empty if that takes longer than `limit`;
/// the call may then not be repeated.
std::optional<std::uint64_t> pass_time(
    Process& tracer, TracedClock& clock, std::chrono::nanoseconds time,
    std::chrono::milliseconds limit);

} // namespace promtact::process
