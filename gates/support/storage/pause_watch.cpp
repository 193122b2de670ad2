// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

#include <unistd.h>

#include <promtact/base/clock.hpp>

#include "pause_watch_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::uint64_t watch_period_ns = 10'000'000;
constexpr std::size_t kept_pauses_max = 4096;

} // namespace

std::uint64_t TimeSpan::overlap(TimeSpan other) const noexcept {
    const std::uint64_t from = std::max(from_ns, other.from_ns);
    return std::max(from, std::min(to_ns, other.to_ns)) - from;
}

PauseWatch::PauseWatch() : due_ns_(MonotonicClock{}.now_ns() + watch_period_ns) {
    std::promise<pid_t> started;
    std::future<pid_t> id = started.get_future();
    thread_ = std::jthread([this, own = std::move(started)](const std::stop_token& stop) mutable {
        own.set_value(::gettid());
        while (!stop.stop_requested()) {
            std::this_thread::sleep_for(std::chrono::nanoseconds{watch_period_ns});
            wake();
        }
    });
    thread_id_ = id.get();
}

TimeSpan PauseWatch::overdue() const {
    const std::uint64_t now = MonotonicClock{}.now_ns();
    return {std::min(due_ns_, now), now};
}

void PauseWatch::wake() {
    const std::scoped_lock lock(mutex_);
    const TimeSpan late = overdue();
    due_ns_ = late.to_ns + watch_period_ns;
    lateness_.record(late.length());
    if (late.length() >= watch_period_ns) pauses_.push_back(late);
    if (pauses_.size() > kept_pauses_max) pauses_.pop_front();
}

Histogram PauseWatch::lateness() const {
    const std::scoped_lock lock(mutex_);
    Histogram all = lateness_;
    if (const std::uint64_t late = overdue().length(); late > 0 || all.count() == 0)
        all.record(late);
    return all;
}

std::uint64_t PauseWatch::paused_in(TimeSpan span) const {
    const std::scoped_lock lock(mutex_);
    // After a pause, the caller may run before the watching thread does.
    const TimeSpan late = overdue();
    std::uint64_t total = late.length() >= watch_period_ns ? late.overlap(span) : 0;
    for (auto at = pauses_.rbegin(); at != pauses_.rend() && at->to_ns > span.from_ns; ++at)
        total += at->overlap(span);
    PROMTACT_ASSERT(total <= span.length());
    return total;
}

} // namespace promtact::gates
