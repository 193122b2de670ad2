// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Counts the threads that copy a record into the open frame without holding the log's lock.
#pragma once

#include <atomic>
#include <cstdint>

#include <sys/syscall.h>
#include <unistd.h>

#include <linux/futex.h>

namespace promtact::wal {

/// begin() and wait() need the log's lock, so no copy begins during a wait. end() does not.
class Copies {
  public:
    void begin() noexcept { word_.fetch_add(1, std::memory_order_relaxed); }

    void end() noexcept {
        if (word_.fetch_sub(1, std::memory_order_release) == (awaited | 1))
            ::syscall(SYS_futex, &word_, FUTEX_WAKE_PRIVATE, 1, nullptr, nullptr, 0);
    }

    /// Returns when every copy has ended, and its bytes are visible to this thread.
    void wait() noexcept {
        if (word_.load(std::memory_order_acquire) != 0) [[unlikely]]
            spin_then_sleep();
    }

  private:
    static constexpr std::uint32_t awaited = 1U << 31;
    // About 10 us, in which a running thread ends its copy. One that takes longer may need this
    // CPU.
    static constexpr int spins_max = 256;

    [[gnu::noinline]] void spin_then_sleep() noexcept {
        for (int spin = 0; spin < spins_max; ++spin) {
            if (word_.load(std::memory_order_acquire) == 0) return;
#if defined(__x86_64__)
            __builtin_ia32_pause();
#endif
        }
        word_.fetch_or(awaited, std::memory_order_relaxed);
        for (std::uint32_t seen = 0; (seen = word_.load(std::memory_order_acquire)) != awaited;)
            ::syscall(SYS_futex, &word_, FUTEX_WAIT_PRIVATE, seen, nullptr, nullptr, 0);
        word_.store(0, std::memory_order_relaxed);
    }

    std::atomic<std::uint32_t> word_{0};
};

} // namespace promtact::wal
