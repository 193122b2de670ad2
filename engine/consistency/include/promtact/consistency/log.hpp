// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks that the writers and the readers of a log agree on one sequence of entries.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <promtact/consistency/report.hpp>

namespace promtact::consistency {

/// An offset, revision or sequence number. A log need not use every position.
using Position = std::int64_t;
/// The end of an empty log whose first position is 0.
inline constexpr Position position_min = -1;
/// Leaves room for arithmetic.
inline constexpr Position position_max = Position{1} << 62;

/// What an operation does, and what its `position` is.
enum class LogFunction : std::uint8_t {
    append,  // if `ok`: where all its entries went
    end,     // if `ok`: the newest position
    compact, // the entries before it may be dropped
    watch,   // where the reader starts; unset for "now". It replaces the reader's last watch.
    poll,    // if set: after the entries, the server said that the log now starts there
};

/// Without a value, a progress notification: everything up to `position` has been delivered.
struct LogEntry {
    Position position = 0; // ignored in an append
    std::optional<Value> value{};
};

/// A poll whose outcome is unknown may have consumed entries, and one that failed has not.
struct LogOperation {
    Call call{};
    LogFunction function = LogFunction::append;
    bool is_final = false; // a poll by which its reader must have caught up
    Value reader = 0;      // tells the watches of one client apart
    std::optional<Position> position{};
    std::vector<LogEntry> entries{}; // to append, or that a poll returned
};

/// What check_log() tolerates.
struct LogOptions {
    bool allow_duplicate = false; // an append may be stored at several positions
    bool allow_repeated = false;  // at-least-once delivery
    bool allow_truncated = false; // the server may compact without being asked
    bool allow_unread = false;    // otherwise an entry that nobody read makes the history vacuous
};

/// Takes O(n log n) time. docs/reference/anomalies.md defines the anomalies.
/// Requires: each client's operations are in its order; every append has values, and no value is
/// appended twice; an `ok` poll follows an `ok` watch; positions are within the bounds above
Report check_log(
    std::span<const LogOperation> operations, const LogOptions& options = {},
    const Names& names = {});

} // namespace promtact::consistency
