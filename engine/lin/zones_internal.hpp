// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The O(n log n) test for values that are written once: the zones of Gibbons and Korach, Testing
// Shared Memories (1997), extended to chains of compare-and-set.
#pragma once

#include <vector>

#include "problem_internal.hpp"

namespace promtact::lin::detail {

/// Steps that are adjacent in every linearization, mismatches aside: the only write of a value,
/// its reads, the swap that replaces it, the reads of that, and so on. Block A must precede block
/// B if A.first_end < B.last_begin.
struct Block {
    Time first_end = never;
    Time last_begin = 0;
    Index head = none; // the first step; none for the block of the initial value
    Index ends_first = none;
    Index begins_last = none;
};

/// All fields are empty if the test was not applied.
struct Zones {
    std::vector<Index> conflict{}; // steps; not empty if the test found a violation
    bool linearizable = false;     // proven, so no search is needed
    std::vector<Block> blocks{};   // by first_end, without the block of the initial value
    std::vector<Index> block_of{}; // by step: the block that it is the head of, or none
};

/// Also marks unanswered steps as required where an answer shows that they took effect.
Zones test_zones(Problem& problem);

} // namespace promtact::lin::detail
