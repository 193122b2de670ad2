// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds and classifies short cycles in a dependency graph.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "graph_internal.hpp"

namespace promtact::consistency::detail {

/// Each level forbids the shapes up to one of these.
enum class Shape : std::uint8_t { g0, g1c, g_single, g_nonadjacent, g2_item };
inline constexpr std::array<std::string_view, 5> shape_names{
    "G0", "G1c", "G-single", "G-nonadjacent", "G2-item"};

struct CycleKind {
    std::vector<Edge> shortest{}; // between distinct transactions; empty if none was found
    std::uint64_t count = 0;      // of components in which one was found
};

struct Cycles {
    /// By whether the cycle has an `order` arc, then by shape.
    std::array<std::array<CycleKind, shape_names.size()>, 2> kinds{};
    bool complete = true; // false if there may be shorter cycles, or further kinds
};

/// Finds a cycle if the graph has any of the shapes up to `last`. Only the search for further and
/// shorter ones is bounded, by a multiple of the size of the graph.
/// Requires: `last` is not g_single, and `order` arcs alone form no cycle
Cycles find_cycles(const Graph& graph, Shape last, bool has_order);

} // namespace promtact::consistency::detail
