// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Times single writes, and separates the wait for a CPU from the wait for the disk.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/measurement.hpp>

namespace promtact::gates {

struct TimedWrite {
    std::uint64_t took_ns = 0;
    std::uint64_t cpu_wait_ns = 0; // part of took_ns
    std::uint64_t paused_ns = 0;   // the part in which a thread without I/O did not run either
};

/// The writes of one pattern. Its size does not grow with their number.
struct WriteTally {
    Histogram latency{};
    Histogram cpu_wait{};
    Histogram without_cpu_wait{};
    std::uint64_t busy_ns = 0;
    TimedWrite slowest{};

    void record(TimedWrite write);
    [[nodiscard]] std::uint64_t per_second() const noexcept;
    /// Adds <prefix>cpu_wait_p99 and <prefix>p99_without_cpu_wait, if the kernel reports waits.
    void add_cpu_wait(const std::string& prefix, std::vector<Measurement>& list) const;
};

/// Used by the thread that writes. Counts the run-queue time of all threads of this process,
/// including io_uring workers; 0 without CONFIG_SCHED_INFO.
/// Source: Documentation/scheduler/sched-stats.rst
class WriteTimer {
  public:
    /// Looks for new threads. Call it before each series of writes.
    void find_threads(int ignored_thread = 0);
    void start();
    TimedWrite stop();

  private:
    [[nodiscard]] std::uint64_t run_queue_ns() const;

    std::vector<UniqueFd> threads_{};
    std::uint64_t queued_ns_ = 0;
    std::chrono::steady_clock::time_point started_{};
};

} // namespace promtact::gates
