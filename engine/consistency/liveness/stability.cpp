// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/consistency/stability.hpp>

namespace promtact::consistency {

void Stability::note(std::uint64_t now, bool holds, bool excused) {
    PROMTACT_ASSERT(now >= now_);
    now_ = now;
    if (holds == held_since_.has_value()) return;
    if (holds) {
        held_since_ = now;
        return;
    }
    held_since_.reset();
    period_ = std::max(period(), now - last_lapse_);
    last_lapse_ = now;
    if (excused) return;
    if (++lapses_ > 1) unexcused_period_ = std::max(unexcused_period_, now - last_unexcused_);
    last_unexcused_ = now;
}

bool Stability::flaps() const {
    constexpr std::uint64_t lapses_min = 3;
    return lapses_ >= lapses_min && now_ - last_unexcused_ <= 2 * unexcused_period_;
}

} // namespace promtact::consistency
