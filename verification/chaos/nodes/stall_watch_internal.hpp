// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Notes when the host did not run the runner, or kept the cluster waiting for a CPU.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include <promtact/netns/fabric.hpp>

namespace promtact::chaos {

/// Thread-safe. It measures on a thread of its own, which nothing in a run blocks.
class StallWatch {
  public:
    using Clock = std::chrono::steady_clock;

    /// Lifetime: `fabric` outlives it. If that is null, the cluster's queueing is not measured.
    explicit StallWatch(const netns::Fabric* fabric)
        : thread_([this, fabric](const std::stop_token& stop) { run(fabric, stop); }) {}

    /// For how much of the period the runner stood still.
    std::chrono::nanoseconds frozen(Clock::time_point begin, Clock::time_point end);
    /// That or the cluster's wait for a CPU, whichever is longer.
    std::chrono::nanoseconds withheld(Clock::time_point begin, Clock::time_point end);

  private:
    struct Stall {
        Clock::time_point begin{};
        Clock::time_point end{};
        std::chrono::nanoseconds lost{}; // taken to be spread evenly
    };
    static std::chrono::nanoseconds
    lost_within(const std::vector<Stall>& stalls, Clock::time_point begin, Clock::time_point end);
    void run(const netns::Fabric* fabric, const std::stop_token& stop);
    void beat();

    std::mutex mutex_; // guards the members below
    std::condition_variable_any stopped_;
    Clock::time_point last_beat_ = Clock::now();
    std::vector<Stall> freezes_{};
    std::vector<Stall> queues_{};
    std::jthread thread_;
};

} // namespace promtact::chaos
