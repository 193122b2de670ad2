// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides how long a group stays open for threads that are expected to append again.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include <promtact/base/assert.hpp>

namespace promtact::wal {

/// Threads that were acknowledged together usually append again. Without waiting for them, the next
/// group would hold only those that came meanwhile, and two half groups would alternate for ever.
/// Used under the log's lock.
class Gathering {
  public:
    /// `released` threads are about to be woken after a commit that took `commit_ns`.
    void begin(std::size_t released, std::uint64_t now_ns, std::uint64_t commit_ns) noexcept {
        PROMTACT_ASSERT(released > 0);
        expected_ = released > 1 && groups_skipped_ == 0 ? released : 0;
        if (groups_skipped_ > 0) --groups_skipped_;
        arrived_ = 0;
        until_ns_ = now_ns + std::min(commit_ns + released * wake_ns, wait_ns_max);
    }

    /// Counts an append, and returns whether it completed the group.
    bool arrive() noexcept {
        if (!active() || ++arrived_ < expected_) return false;
        backoff_ /= 2;
        expected_ = 0;
        return true;
    }

    /// Ends a wait whose time is over, and returns whether it did. `delayed`: an append waited.
    bool expire(std::uint64_t now_ns, bool delayed) noexcept {
        if (!active() || now_ns < until_ns_) return false;
        if (delayed && arrived_ * 2 < expected_) { // once, that may be just a preempted thread
            groups_skipped_ = backoff_;
            backoff_ = std::clamp(4 * backoff_, 1U, backoff_max);
        }
        expected_ = 0;
        return true;
    }

    [[nodiscard]] bool active() const noexcept { return expected_ > 0; }
    /// Whether the group stays open after the next append.
    [[nodiscard]] bool expects_several() const noexcept { return arrived_ + 1 < expected_; }
    [[nodiscard]] std::uint64_t until_ns() const noexcept { return until_ns_; }

  private:
    static constexpr std::uint64_t wake_ns = 10'000; // to wake one thread and switch to it
    static constexpr std::uint64_t wait_ns_max = 1'000'000;
    static constexpr std::uint32_t backoff_max = 16;

    std::size_t expected_ = 0;
    std::size_t arrived_ = 0;
    std::uint32_t groups_skipped_ = 0;
    std::uint32_t backoff_ = 0; // groups to skip after the next miss
    std::uint64_t until_ns_ = 0;
};

} // namespace promtact::wal
