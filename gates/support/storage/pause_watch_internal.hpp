// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A thread that only sleeps. It does no I/O, so it is late when the host pauses this process, and
// on time when a disk stalls.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>

#include <sys/types.h>

#include <promtact/base/histogram.hpp>

namespace promtact::gates {

/// Two readings of MonotonicClock.
struct TimeSpan {
    std::uint64_t from_ns = 0;
    std::uint64_t to_ns = 0;

    [[nodiscard]] std::uint64_t length() const noexcept { return to_ns - from_ns; }
    [[nodiscard]] std::uint64_t overlap(TimeSpan other) const noexcept;
};

/// Watches from construction to destruction. Any thread may ask it.
class PauseWatch {
  public:
    PauseWatch();

    /// How late each wake-up was, including one that is overdue now.
    [[nodiscard]] Histogram lateness() const;
    /// How much of a recent span was spent in pauses of 10 ms or more.
    [[nodiscard]] std::uint64_t paused_in(TimeSpan span) const;
    [[nodiscard]] pid_t thread_id() const noexcept { return thread_id_; }

  private:
    void wake();
    [[nodiscard]] TimeSpan overdue() const;

    mutable std::mutex mutex_; // guards due_ns_, lateness_ and pauses_
    std::uint64_t due_ns_ = 0;
    Histogram lateness_{};
    std::deque<TimeSpan> pauses_{};
    pid_t thread_id_ = 0;
    std::jthread thread_{};
};

} // namespace promtact::gates
