// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <initializer_list>
#include <thread>

#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/base/os/interrupt_guard.hpp>

namespace promtact {
namespace interrupt_guard_test {

using testing::ExitedWithCode;
using testing::KilledBySignal;

constexpr int later = 0; // among signals: wait until the next one is no repeat

[[noreturn]] void
receive(std::initializer_list<int> signals, InterruptOptions options = {}, int ignored = 0) {
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE})
        static_cast<void>(std::signal(number, number == ignored ? SIG_IGN : SIG_DFL));
    const InterruptGuard guard(options);
    for (const int number : signals) {
        if (number == later) std::this_thread::sleep_for(std::chrono::milliseconds(210));
        if (number != later) static_cast<void>(std::raise(number));
    }
    if (InterruptGuard::received() == SIGKILL) ::_exit(SIGKILL);
    ::_exit(InterruptGuard::seen() ? exit_interrupted() : 0);
}

TEST(InterruptGuardDeathTest, EachStopSignalAsksForAnEndWithItsOwnCode) {
    for (const int number : {SIGINT, SIGTERM, SIGHUP})
        EXPECT_EXIT(receive({number}), ExitedWithCode(128 + number), "");
    EXPECT_EXIT(receive({SIGQUIT}, {.quit = true}), ExitedWithCode(128 + SIGQUIT), "");
    EXPECT_EXIT(receive({SIGPIPE}), ExitedWithCode(0), "");
}

TEST(InterruptGuardDeathTest, AnIgnoredSignalStaysIgnored) {
    for (const int number : {SIGINT, SIGTERM, SIGHUP})
        EXPECT_EXIT(receive({number}, {}, number), ExitedWithCode(0), "");
    EXPECT_EXIT(receive({SIGHUP, SIGTERM}, {}, SIGHUP), ExitedWithCode(128 + SIGTERM), "");
}

TEST(InterruptGuardDeathTest, ALaterSignalEndsTheProcessUnlessItIsAHangUp) {
    EXPECT_EXIT(receive({SIGHUP, later, SIGINT}), KilledBySignal(SIGINT), "");
    EXPECT_EXIT(receive({SIGHUP, later, SIGHUP}), ExitedWithCode(128 + SIGHUP), "");
    EXPECT_EXIT(receive({SIGINT, later, SIGHUP}), ExitedWithCode(128 + SIGINT), "");
}

TEST(InterruptGuardDeathTest, StaysForOneMoreSignalIfAsked) {
    EXPECT_EXIT(receive({SIGINT, later, SIGINT}, {.stay = true}), ExitedWithCode(SIGKILL), "");
    EXPECT_EXIT(
        receive({SIGINT, later, SIGINT, later, SIGTERM}, {.stay = true}), KilledBySignal(SIGTERM),
        "");
}

TEST(InterruptGuard, RestoresTheEarlierHandler) {
    const auto before = std::signal(SIGTERM, SIG_DFL);
    { const InterruptGuard guard; }
    EXPECT_EQ(std::signal(SIGTERM, before), SIG_DFL);
}

} // namespace interrupt_guard_test
} // namespace promtact
