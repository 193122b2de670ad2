// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Timeouts that the kernel keeps for traced processes: timed waits and timers. The kernel knows
// nothing of a jump of their clocks, so the tracer has to make these expire.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <tuple>

#include <sys/ioctl.h>

#include <promtact/trace/seccomp_filter.hpp>

#include "tracee_internal.hpp"

namespace promtact::process {

inline constexpr unsigned long set_timer_ticks = _IOW('T', 0, std::uint64_t); // TFD_IOC_SET_TICKS

/// The id of the thread's process.
pid_t process_of(pid_t thread);

/// Where a system call has its timeout.
struct TimeoutArgument {
    enum class Form : std::uint8_t { milliseconds, duration, deadline }; // the last two by pointer
    std::size_t index = 0;
    Form form = Form::duration;
};

/// Empty unless the call is a wait that can have a timeout.
std::optional<TimeoutArgument> timeout_argument(const Registers& registers);
/// Whether the call arms or disarms a timer.
bool sets_timer(const Registers& registers);
/// Adds rules that stop both kinds of call, and refuse io_uring, whose timeouts no tracer sees.
void trace_timeouts(trace::SeccompFilter& filter);

class KernelTimeouts {
  public:
    /// At the entry of a wait. True if expire() has restarted it: its timeout must then be 0.
    bool begin_wait(pid_t thread, Registers& registers, TimeoutArgument timeout);
    void end_wait(pid_t thread, Registers& registers);
    /// At the entry of the call. offset_ns: how far the program's clocks are ahead
    void note_timer(pid_t thread, const Registers& registers, std::int64_t offset_ns);
    /// After execve, which keeps timers, or the thread's exit.
    void forget(pid_t thread, bool exited);
    /// Ends each wait and fires each timer, however long. False if a timer is out of reach.
    [[nodiscard]] bool expire(std::int64_t passed_ns);

  private:
    enum class Wait : std::uint8_t { blocked, interrupted, restarted };
    enum class TimerKind : std::uint8_t { interval, posix, descriptor };
    using TimerId = std::tuple<pid_t, TimerKind, int>; // the process, and its number for the timer

    std::map<pid_t, Wait> waits_{};
    /// When each is over by the host's CLOCK_MONOTONIC, in seconds; never, if it is periodic.
    std::map<TimerId, double> timers_{};
};

} // namespace promtact::process
