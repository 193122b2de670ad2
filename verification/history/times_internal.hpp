// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compares the times in a file with the order of its events.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/history/read.hpp>

#include "events_internal.hpp"

namespace promtact::history::detail {

/// Orders events; the unit does not matter. It holds any 64-bit integer exactly.
using Stamp = long double;

/// Reads a number, or a date and time as in RFC 3339.
std::optional<Stamp> parse_stamp(std::string_view text);

/// Takes the invocations and the definite completions in the order of the file. Operations are
/// numbered by invocation.
class EventTimes {
  public:
    explicit EventTimes(std::optional<Order> order) : order_(order) {}

    Result<void> invoke(const Event& event);
    Result<void> complete(const Event& event, std::size_t index, std::uint64_t invocation_line);
    /// Reorders the operations for Order::time. Without an order, records a contradiction.
    void finish(HistoryFile& file) const;

    /// The parts of finish(), for a reader that keeps operations in another form.
    void warn(std::vector<std::string>& warnings) const;
    /// The first event whose time contradicts the file, if no order was chosen; otherwise 0.
    [[nodiscard]] std::uint64_t contradiction_line() const {
        return order_ ? 0 : contradiction_line_;
    }
    /// Numbers the events by time. Equal times follow `in_file`; if that is empty, they are equal.
    [[nodiscard]] std::vector<Interval> ranks(std::span<const Interval> in_file) const;

  private:
    static constexpr Stamp infinity = std::numeric_limits<Stamp>::infinity();
    struct Mark {
        Stamp stamp = -infinity;
        std::uint64_t line = 0;
    };
    struct Span {
        Stamp begin = 0;
        Stamp end = infinity;
        Mark predecessor{}; // the latest invocation of those that had completed before `begin`
    };

    /// nullopt if the event has no time, or none is needed.
    Result<std::optional<Stamp>> stamp_of(const Event& event);

    std::optional<Order> order_;
    std::vector<Span> spans_{};
    std::vector<bool> begin_known_{};
    Stamp latest_invocation_ = -infinity;
    Stamp latest_completion_ = -infinity;
    Mark latest_completed_{};
    std::uint64_t contradiction_line_ = 0;
    SkippedLines unreadable_{};
};

} // namespace promtact::history::detail
