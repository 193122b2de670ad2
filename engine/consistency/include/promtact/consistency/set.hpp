// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks a set that clients add to and read as a whole.
#pragma once

#include <span>

#include <promtact/consistency/report.hpp>

namespace promtact::consistency {

/// An add or a read. Lifetime: `elements` outlives the check.
struct SetOperation {
    Call call{};
    bool is_read = false;
    Value element = 0;                 // of an add
    std::span<const Value> elements{}; // the result of an `ok` read, in any order
    bool is_final = false;             // of a read: like the last one, it may never be stale
};

/// What check_set() tolerates. It is still counted.
struct SetOptions {
    bool allow_stale = false;  // a read misses an element that the last read has
    bool allow_unread = false; // no read follows an acknowledged add; otherwise that is vacuous
};

/// Takes operations in any order. Anomalies: lost, unexpected, failed-add, duplicate, stale.
/// Counts: those, and attempted, acknowledged, present, recovered and unread.
Report check_set(
    std::span<const SetOperation> operations, const SetOptions& options = {},
    const Names& names = {});

} // namespace promtact::consistency
