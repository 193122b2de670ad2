// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs an application's slow calls, such as a copy of its state, away from the event loop.
#pragma once

#include <functional>
#include <memory>

namespace promtact::service {

/// Jobs run in order, at the same time as their caller. Each one wakes the event loop when it ends,
/// and what it captured is destroyed with it.
class Worker {
  public:
    /// Waits for the job in flight, and drops those that have not begun.
    virtual ~Worker() = default;
    virtual void post(std::function<void()> job) = 0;
};

/// Starts its thread with the first job. Lifetime: the eventfd `wake_fd` outlives the result.
std::unique_ptr<Worker> worker_thread(int wake_fd);

/// Runs each job at once, for commands that have no event loop.
class InlineWorker final : public Worker {
  public:
    void post(std::function<void()> job) override { job(); }
};

} // namespace promtact::service
