// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Under snapshot isolation, two transactions that append to one key do not overlap. If no read
// shows their order, the graph has no arc between them, and each order may close a different cycle.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include <promtact/consistency/list_append.hpp>

#include "graph_internal.hpp"

namespace promtact::consistency::detail {

/// A committed transaction's last append to a key, which no read shows.
struct UnreadAppend {
    Id key = 0;
    Id transaction = 0;
    Id step = 0;
};

struct WriteOrder {
    Verdict verdict = Verdict::pass; // or violation, or budget_exhausted
    UnreadAppend first{};            // for a violation: two appends that fit in neither order
    UnreadAppend second{};
};

/// Requires: `component` is the result of graph.keep_cycles(), and every cycle of the graph has
/// two adjacent rw arcs
WriteOrder order_unread_appends(
    const Graph& graph, const std::vector<Id>& component, std::span<const Transaction> transactions,
    std::vector<UnreadAppend> appends, std::uint64_t steps_max);

} // namespace promtact::consistency::detail
