// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stops a program after each store to a shared mapping, so that the recording has every state that
// SIGKILL can leave. Write-back protects a page, so the next store to it causes a page fault, at
// which a perf event stops the thread. It then executes one instruction, and the page is written
// back again. Where perf events are forbidden, every instruction is stepped, which gets less far.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>

#include <promtact/base/unique_fd.hpp>

#include "recorder/recorder_internal.hpp"

namespace promtact::crash_model {

/// Any thread may use it.
class StoreStepper {
  public:
    /// Records what the stopped thread has stored, if anything.
    using Collect = std::function<std::optional<SteppedStore>(int thread)>;
    StoreStepper(std::uint64_t stores_max, Collect collect);

    /// Requires: we trace the thread. If it is `held`, it waits for the seccomp listener.
    void follow(int thread, bool held);
    /// Call this before the thread leaves its tracer, which alone can undo our stops.
    void forget(int thread);
    /// For the thread's tracer. Resumes it and returns true if the stop is ours.
    bool take(int thread, int status);
    /// Whether the tracer must resume the thread from another stop with a single step.
    bool is_stepping(int thread);

  private:
    struct Thread {
        UniqueFd minor_faults{};
        UniqueFd major_faults{};
        bool stepping = false;
        bool awaits_stop = false; // that follow() has sent
    };

    Thread* add(int thread);
    void count(const SteppedStore& store);

    Collect collect_;
    std::mutex mutex_; // guards the rest
    std::map<int, Thread> threads_{};
    std::uint64_t stores_left_;
    std::uint64_t steps_left_;
    SteppedStore last_{};
    std::uint64_t left_on_page_ = 0;
    bool passes_next_fault_ = false;
};

} // namespace promtact::crash_model
