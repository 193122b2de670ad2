// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A thread has only one tracer, so whatever else traces a program shares the loop of the clock's.
#pragma once

#include <promtact/trace/clock_tracer.hpp>

namespace promtact::process {

/// Handles the stops of its own seccomp filter. Used by the tracer's thread.
class TracerGuest {
  public:
    TracerGuest() = default;
    TracerGuest(const TracerGuest&) = delete;
    TracerGuest& operator=(const TracerGuest&) = delete;
    virtual ~TracerGuest() = default;

    /// Sees every result of waitpid() first. If it returns true, it resumes the thread itself.
    virtual bool take(int thread, int status) = 0;
    /// Runs before each wait, which a signal handler without SA_RESTART ends.
    virtual void before_wait() = 0;
};

/// Answers the calls of what this thread traces, until the last of it has exited. After a change of
/// the offset, the tracer moves the wall-clock deadlines of waits and timers, and then stores the
/// offset in `followed_ns`. It notices the change at the next call, or when a signal handler
/// without SA_RESTART runs on its thread. The guest may be null. Unless `shifts` is set, programs
/// keep the vDSO, and must not have installed wall_clock_filter().
void serve_traced_calls(
    TracedClock& clock, std::atomic<std::int64_t>& followed_ns, bool shifts, TracerGuest* guest);
/// fork_under_clock_tracer() with a guest, which may be null. The tracer process has a copy of it.
int fork_under_shared_tracer(
    TracedClock& clock, TracerGuest* guest, const trace::SeccompProgram& filter);

} // namespace promtact::process
