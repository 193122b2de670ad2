// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "chaos_signals.hpp"

#include <atomic>
#include <csignal>
#include <cstdint>
#include <ctime>

namespace promtact::harness {
namespace chaos_signals {
namespace {

constexpr std::array handled{SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE};

std::atomic<int> first = 0;
std::atomic<bool> stays = false;
std::atomic<std::int64_t> last_ms = 0;

void on_signal(int number) {
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC, &now);
    const std::int64_t now_ms = now.tv_sec * 1000 + now.tv_nsec / 1'000'000;
    const bool repeat = now_ms - last_ms.exchange(now_ms) < 200;
    if (int none = 0; first.compare_exchange_strong(none, number) || repeat) return;
    first = SIGKILL;
    if (stays.exchange(false)) return;
    static_cast<void>(std::signal(number, SIG_DFL));
    static_cast<void>(std::raise(number));
}

} // namespace
} // namespace chaos_signals

ChaosSignals::ChaosSignals(bool stay) {
    chaos_signals::stays = stay;
    for (std::size_t at = 0; const int number : chaos_signals::handled) {
        // A reader of the output that goes away ends nothing, and nohup keeps its effect.
        before_.at(at) =
            std::signal(number, number == SIGPIPE ? SIG_IGN : chaos_signals::on_signal);
        if (before_.at(at++) == SIG_IGN && number == SIGHUP)
            static_cast<void>(std::signal(number, SIG_IGN));
    }
}

ChaosSignals::~ChaosSignals() {
    for (std::size_t at = 0; const int number : chaos_signals::handled)
        static_cast<void>(std::signal(number, before_.at(at++)));
}

void ChaosSignals::ignore_suspension() noexcept {
    static_cast<void>(std::signal(SIGTSTP, SIG_IGN));
}

int ChaosSignals::received() noexcept {
    return chaos_signals::first;
}

} // namespace promtact::harness
