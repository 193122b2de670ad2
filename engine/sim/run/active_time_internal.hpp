// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The clock of the time limits. A verdict must not depend on the load of the host, so it leaves out
// the time in which a process waits for a CPU or for paging. CPU time alone would miss a deadlock.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

namespace promtact::sim {

/// The CPU time of a process and its descendants, plus the time in which all their threads sleep.
/// Without /proc it is wall time.
class ActiveTime {
  public:
    enum class Root : std::uint8_t { included, excluded };
    explicit ActiveTime(int process, Root root = Root::included);

    /// The time so far. It samples /proc at most every 500 ms; call it at least that often.
    std::chrono::nanoseconds elapsed();

  private:
    int process_;
    Root root_;
    std::chrono::steady_clock::time_point sampled_;
    std::optional<std::chrono::nanoseconds> cpu_{}; // at that time
    std::chrono::nanoseconds elapsed_{};
};

/// For each process, the CPU time of its descendants, running or reaped. It reads all of /proc.
std::vector<std::chrono::nanoseconds> descendants_cpu_time(const std::vector<int>& processes);

/// How long the main thread has waited for a CPU; 0 if the kernel does not say. Async-signal-safe.
std::chrono::nanoseconds run_queue_time() noexcept;

} // namespace promtact::sim
