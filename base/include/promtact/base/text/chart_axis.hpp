// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The axis of a chart. It uses integers alone, so a chart has the same bytes under every compiler
// and libm.
#pragma once

#include <cstdint>
#include <vector>

namespace promtact::markup {

enum class Scale : std::uint8_t {
    linear,      // ticks at multiples of 1, 2 or 5 times a power of ten
    time,        // linear in nanoseconds; steps above 10 s are round on a clock
    logarithmic, // spans at least a factor of 2; ticks at 1, 2 and 5 times each power of ten
    decades,     // logarithmic, widened to powers of ten, which are its ticks
};

/// Maps values to coordinates. An immutable value.
class Axis {
  public:
    /// Puts `low` at `from` and `high` at `to`, which may be the smaller coordinate.
    /// Requires: low <= high; `from` and `to` differ, by less than 2^20
    Axis(Scale scale, std::uint64_t low, std::uint64_t high, std::int64_t from, std::int64_t to);

    /// A value outside the range lies at the nearer end.
    [[nodiscard]] std::int64_t at(std::uint64_t value) const;
    /// Round values of the range, ascending and at least `gap` apart. Requires: 0 < gap < 2^20
    [[nodiscard]] std::vector<std::uint64_t> ticks(std::int64_t gap) const;

  private:
    [[nodiscard]] bool is_linear() const {
        return scale_ == Scale::linear || scale_ == Scale::time;
    }
    [[nodiscard]] std::vector<std::uint64_t> round_values(std::int64_t gap) const;

    Scale scale_;
    std::uint64_t low_;
    std::uint64_t high_;
    std::int64_t from_;
    std::int64_t length_; // negative if the axis points up or left
};

} // namespace promtact::markup
