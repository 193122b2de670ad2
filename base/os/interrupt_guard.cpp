// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <atomic>
#include <cstdint>
#include <ctime>

#include <promtact/base/os/interrupt_guard.hpp>

namespace promtact {
namespace interrupt_guard {
namespace {

constexpr std::int64_t repeat_ms = 200;

std::atomic<int> first = 0;
std::atomic<bool> repeated = false;
std::atomic<bool> stays = false;
std::atomic<std::int64_t> counted_ms = 0; // when the last signal that counted came
static_assert(std::atomic<std::int64_t>::is_always_lock_free);

void on_signal(int number) {
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC, &now);
    const std::int64_t now_ms = now.tv_sec * 1000 + now.tv_nsec / 1'000'000;
    const bool is_later = first != 0;
    if (is_later && (number == SIGHUP || now_ms - counted_ms < repeat_ms)) return;
    counted_ms = now_ms;
    int none = 0; // two threads may each handle a first signal
    first.compare_exchange_strong(none, number);
    if (!is_later) return;
    repeated = true;
    if (stays.exchange(false)) return;
    static_cast<void>(std::signal(number, SIG_DFL));
    static_cast<void>(std::raise(number));
}

} // namespace
} // namespace interrupt_guard

InterruptGuard::InterruptGuard(InterruptOptions options) {
    interrupt_guard::stays = options.stay;
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE}) {
        struct sigaction action {};
        ::sigaction(number, nullptr, &action);
        if (action.sa_handler == SIG_IGN || (number == SIGQUIT && !options.quit)) continue;
        before_.emplace_back(number, action);
        action = {};
        action.sa_handler = number == SIGPIPE ? SIG_IGN : interrupt_guard::on_signal;
        action.sa_flags = SA_RESTART;
        ::sigaction(number, &action, nullptr);
    }
}

InterruptGuard::~InterruptGuard() {
    for (const auto& [number, action] : before_)
        ::sigaction(number, &action, nullptr);
}

int InterruptGuard::received() noexcept {
    return interrupt_guard::repeated ? SIGKILL : interrupt_guard::first.load();
}

int exit_interrupted() noexcept {
    const int first = interrupt_guard::first;
    return 128 + (first != 0 ? first : SIGINT);
}

} // namespace promtact
