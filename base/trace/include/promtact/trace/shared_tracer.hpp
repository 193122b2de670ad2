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

/// serve_clock_calls() with a guest, which may be null. Unless `shifts` is set, programs keep the
/// vDSO, and must not have installed wall_clock_filter().
void serve_traced_calls(
    TracedClock& clock, std::atomic<std::int64_t>& followed_ns, bool shifts, TracerGuest* guest);

} // namespace promtact::process
