// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>

#include "cpu_delay_internal.hpp"
#include "stall_watch_internal.hpp"

namespace promtact::chaos {

constexpr std::chrono::milliseconds beat_period{50};

// Requires: the mutex is held
void StallWatch::beat() {
    const Clock::time_point now = Clock::now();
    const std::chrono::nanoseconds late = now - last_beat_ - beat_period;
    if (late > beat_period) freezes_.push_back({last_beat_, now, late});
    last_beat_ = now;
}

void StallWatch::run(const netns::Fabric* fabric, const std::stop_token& stop) {
    std::optional<CpuDelay> delay;
    if (fabric != nullptr) delay.emplace(*fabric);
    std::unique_lock lock(mutex_);
    while (!stopped_.wait_for(lock, stop, beat_period, [&] { return stop.stop_requested(); })) {
        beat();
        if (!delay) continue;
        lock.unlock();
        const Clock::time_point since = delay->sampled();
        const std::chrono::nanoseconds queued = delay->take();
        lock.lock();
        if (queued.count() > 0) queues_.push_back({since, delay->sampled(), queued});
    }
}

std::chrono::nanoseconds StallWatch::lost_within(
    const std::vector<Stall>& stalls, Clock::time_point begin, Clock::time_point end) {
    std::chrono::duration<double> sum{};
    for (const Stall& one : stalls) {
        PROMTACT_ASSERT(one.begin < one.end);
        const std::chrono::duration<double> shared =
            std::min(end, one.end) - std::max(begin, one.begin);
        if (shared.count() > 0) sum += one.lost * (shared / (one.end - one.begin));
    }
    return std::chrono::duration_cast<std::chrono::nanoseconds>(sum);
}

std::chrono::nanoseconds StallWatch::frozen(Clock::time_point begin, Clock::time_point end) {
    const std::lock_guard lock(mutex_);
    beat(); // the caller may be the first thread to run again
    return lost_within(freezes_, begin, end);
}

std::chrono::nanoseconds StallWatch::withheld(Clock::time_point begin, Clock::time_point end) {
    const std::chrono::nanoseconds own = frozen(begin, end);
    const std::lock_guard lock(mutex_);
    return std::max(own, lost_within(queues_, begin, end));
}

} // namespace promtact::chaos
