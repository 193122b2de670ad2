// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Ranks the messages and state changes of a failed run. Labels and states are free text, so the
// ranking relies on what is rare in this run: a counter that every heartbeat raises says nothing,
// and a key that disappears once says much. No verdict depends on it.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "timeline_internal.hpp"

namespace promtact::sim {

/// A change of a node's describe().
struct StateChange {
    std::size_t position = 0; // index of the moment after it
    Step step{};
    NodeId node{};
    std::string before{};
    std::string after{};
    std::optional<std::size_t> input{}; // the moment that the node had just handled
};

struct RankedMessage {
    std::size_t moment = 0;
    std::size_t kind = 0; // equal for labels that differ only in their values
    std::size_t score = 0;
    bool brings_named_value = false; // the first to tell its receiver a value of the violation
};

struct RankedChange {
    StateLine line{};
    std::size_t order = 0;             // in the run
    std::vector<std::size_t> inputs{}; // the moments that may have caused it
    std::size_t score = 0;
};

/// Each list has the most relevant first, and the later one of equals.
struct Relevance {
    std::vector<RankedMessage> delivered{};
    std::vector<RankedMessage> lost{};
    std::vector<RankedChange> changes{}; // without routine ones
};

/// Requires: no change has a position after failure_end
Relevance relevance_of(const Timeline& timeline, const std::deque<StateChange>& changes);

} // namespace promtact::sim
