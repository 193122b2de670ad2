// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <csignal>
#include <cstdlib>
#include <string_view>

#include <unistd.h>

#include <promtact/base/assert.hpp>

#include "step_watch_internal.hpp"

namespace promtact::sim {
static_assert(std::atomic<std::uint64_t>::is_always_lock_free, "read by a signal handler");

StepWatch::StepWatch(unsigned seconds) noexcept {
    PROMTACT_ASSERT(allowed == 0);
    allowed = seconds;
    seen = steps.load();
    if (seconds == 0) return;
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
    if (now == seen && !run_position.checking) {
        constexpr std::string_view text =
            "verdict   stuck: a step exceeded --step-seconds; use a debugger to find the loop\n";
        static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
        std::_Exit(EXIT_FAILURE);
    }
    seen = now;
    ::alarm(allowed);
}

} // namespace promtact::sim
