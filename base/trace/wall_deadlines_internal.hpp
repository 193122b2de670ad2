// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The wall-clock deadlines that the kernel keeps for traced processes, in the host's time. When
// their clock steps, the tracer has to move these.
#pragma once

#include <cstdint>
#include <ctime>
#include <map>
#include <set>
#include <utility>

#include "tracee_internal.hpp"

namespace promtact::process {

/// Never before 1970, and without overflow for a deadline that means "never".
timespec shifted(timespec time, std::int64_t ns);

/// Used by the tracer's thread.
class WallDeadlines {
  public:
    explicit WallDeadlines(std::int64_t offset_ns) : offset_ns_(offset_ns) {}

    /// How far the processes' clock is ahead, according to the deadlines.
    [[nodiscard]] std::int64_t offset_ns() const noexcept { return offset_ns_; }
    void add(pid_t thread) { threads_.insert(thread); }
    /// After execve, or the thread's exit.
    void forget(pid_t thread, bool exited);

    /// At the entry of a wait for a wall-clock deadline.
    void begin_wait(pid_t thread);
    /// At the entry of timer_settime or timerfd_settime. True if it gives a wall-clock deadline.
    bool begin_timer(pid_t thread, const Registers& registers, const itimerspec& setting);
    /// Whether end_call() is due when the thread's call ends.
    [[nodiscard]] bool follows(pid_t thread) const { return calls_.contains(thread); }
    /// Makes the thread repeat a call that a step has overtaken.
    /// Requires: the registers have the arguments that the thread gave
    void end_call(pid_t thread, Registers& registers);

    /// Moves every deadline. False if a timer is out of reach.
    [[nodiscard]] bool step(std::int64_t offset_ns);

  private:
    struct Call {
        bool waits = false;
        bool overtaken = false;
    };
    [[nodiscard]] bool move_descriptor_timers(std::int64_t step_ns) const;
    [[nodiscard]] bool has_pending_posix_timer() const;

    std::int64_t offset_ns_;
    std::set<pid_t> threads_{};
    std::map<pid_t, Call> calls_{};
    bool has_descriptor_timers_ = false;
    /// By process and timer id; in the processes' time.
    std::map<std::pair<pid_t, int>, itimerspec> posix_timers_{};
};

} // namespace promtact::process
