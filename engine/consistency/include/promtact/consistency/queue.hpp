// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks that what goes into a queue comes out once. The order of delivery is not checked.
#pragma once

#include <cstdint>
#include <span>

#include <promtact/consistency/report.hpp>

namespace promtact::consistency {

/// A drain dequeues until the queue is empty.
enum class QueueFunction : std::uint8_t { enqueue, dequeue, drain };

/// Lifetime: `elements` outlives the check.
struct QueueOperation {
    Call call{};
    QueueFunction function = QueueFunction::enqueue;
    Value element = 0; // of an enqueue
    /// What a dequeue or drain returned. None, with the outcome `ok`, means that the queue was
    /// empty. A drain that is not `ok` may list what it received before it stopped.
    std::span<const Value> elements{};
};

/// What check_queue() assumes and tolerates.
struct QueueOptions {
    bool drained = false;         // whatever no dequeue or drain returned is lost
    bool allow_duplicate = false; // at-least-once delivery
    bool allow_unread = false;    // elements may remain; otherwise that is vacuous
};

/// Takes operations in any order. Anomalies: lost, unexpected, failed-enqueue, duplicate.
/// Counts: those, and attempted, acknowledged, dequeued, unaccounted and unread.
Report check_queue(
    std::span<const QueueOperation> operations, const QueueOptions& options = {},
    const Names& names = {});

} // namespace promtact::consistency
