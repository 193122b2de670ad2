// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Ends a process whose protocol never comes back: a run that hangs gets a verdict, too.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

namespace promtact::sim {

/// Where this thread's run is. Signal handlers read it.
struct RunPosition {
    volatile std::uint64_t step = 0; // in progress; 0 while the cluster is constructed
    volatile bool checking = false;  // in the linearizability checker, not in the protocol
    bool traps_failed_check = false; // the next check() that fails raises SIGTRAP for a debugger
};
inline thread_local RunPosition run_position;

/// Sets RunPosition::checking while it lives.
struct InChecker {
    InChecker() { run_position.checking = true; }
    ~InChecker() { run_position.checking = false; }
};

/// While it lives, the process ends with the verdict `stuck` on stderr and exit code 1 when no step
/// of a run has ended for `seconds` (at least; at most twice as long), not counting waits for a
/// CPU. 0: it never does. It owns SIGALRM and alarm(2) meanwhile; one at a time, on the main
/// thread.
class StepWatch {
  public:
    explicit StepWatch(unsigned seconds) noexcept;
    ~StepWatch();
    StepWatch(const StepWatch&) = delete;
    StepWatch& operator=(const StepWatch&) = delete;

    /// A step has ended.
    static void note() noexcept { steps.fetch_add(1, std::memory_order_relaxed); }
    /// A node program has waited so long for a CPU.
    static void excuse(std::chrono::nanoseconds time) noexcept { excused += time.count(); }

  private:
    static void on_alarm(int signal) noexcept;

    static inline std::atomic<std::uint64_t> steps{0}; // of all runs of this process
    static inline std::atomic<std::uint64_t> seen{0};  // by the last alarm
    static inline std::atomic<unsigned> allowed{0};
    static inline std::atomic<unsigned> armed{0};       // seconds until the next alarm
    static inline std::atomic<std::int64_t> excused{0}; // ns, in all
    static inline std::atomic<std::int64_t> waited{0};  // ns, in all until the last alarm
    static inline std::atomic<std::int64_t> stalled{0}; // ns without a step
    void (*before_)(int) = nullptr;
};

} // namespace promtact::sim
