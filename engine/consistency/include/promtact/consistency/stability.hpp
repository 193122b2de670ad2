// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides from a finite run whether a condition has become true for good.
#pragma once

#include <cstdint>
#include <optional>

namespace promtact::consistency {

/// A lapse is a change from true to false. Lapses count as over once the condition has held for
/// twice the longest time from one to the next. Times have any one unit, and never decrease.
class Stability {
  public:
    /// Watches from `since` on, when the last disturbance ended.
    explicit Stability(std::uint64_t since = 0) : now_(since), last_lapse_(since) {}

    /// `excused`: a lapse at this time may have an outside cause, such as a lost message.
    void note(std::uint64_t now, bool holds, bool excused = false);

    /// 0 if it does not hold.
    [[nodiscard]] std::uint64_t held_for() const { return now_ - held_since_.value_or(now_); }
    /// The lapses without an excuse.
    [[nodiscard]] std::uint64_t lapses() const { return lapses_; }
    /// The longest time to any lapse from the one before, or from the start.
    [[nodiscard]] std::uint64_t period() const { return period_.value_or(0); }
    /// Whether only a longer run can show that the lapses are over.
    [[nodiscard]] bool in_doubt() const { return period_ && held_for() <= 2 * *period_; }
    /// Whether there were at least 3 lapses without an excuse, and they are not over.
    [[nodiscard]] bool flaps() const;

  private:
    std::uint64_t now_;
    std::uint64_t last_lapse_;
    std::optional<std::uint64_t> held_since_{};
    std::optional<std::uint64_t> period_{};
    std::uint64_t lapses_ = 0; // without an excuse, as for the next two
    std::uint64_t last_unexcused_ = 0;
    std::uint64_t unexcused_period_ = 0;
};

} // namespace promtact::consistency
