// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <string_view>

#include <unistd.h>

#include <promtact/base/assert.hpp>

#include "active_time_internal.hpp"
#include "step_watch_internal.hpp"

namespace promtact::sim {
static_assert(std::atomic<std::uint64_t>::is_always_lock_free, "read by a signal handler");

StepWatch::StepWatch(unsigned seconds) noexcept {
    PROMTACT_ASSERT(allowed == 0);
    allowed = seconds;
    seen = steps.load();
    if (seconds == 0) return;
    armed = seconds;
    stalled = 0;
    waited = run_queue_time().count() + excused;
    before_ = std::signal(SIGALRM, on_alarm);
    ::alarm(seconds);
}

StepWatch::~StepWatch() {
    if (allowed == 0) return;
    ::alarm(0);
    std::signal(SIGALRM, before_ == SIG_ERR ? SIG_DFL : before_);
    allowed = 0;
}

void StepWatch::on_alarm(int /*signal*/) noexcept {
    const std::uint64_t now = steps;
    constexpr std::int64_t second = 1'000'000'000;
    const int error = errno;
    const std::int64_t waits = run_queue_time().count() + excused;
    const std::int64_t active = std::max<std::int64_t>(armed * second - (waits - waited), 0);
    waited = waits;
    stalled = now == seen && !run_position.checking ? stalled + active : 0;
    const std::int64_t left = allowed * second - stalled;
    if (left < second / 2) {
        constexpr std::string_view text =
            "verdict   stuck: a step exceeded --step-timeout; use a debugger to find the loop\n";
        static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
        std::_Exit(EXIT_FAILURE);
    }
    seen = now;
    armed = static_cast<unsigned>((left + second / 2) / second);
    ::alarm(armed);
    errno = error;
}

} // namespace promtact::sim
