// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds the stretches of a trace that only repeat what it has already shown.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "timeline_internal.hpp"

namespace promtact::sim {

/// The moments [first, end) of a timeline.
struct Fold {
    std::size_t first = 0;
    std::size_t end = 0;
    std::string text{}; // "84 repeats until step 50: 42 heartbeat, 42 ack"
};

/// In order. No fold spans the failure or holds its last steps, the disk requests just before a
/// crash, a suspect, or one of causes_of().
std::vector<Fold> folds_of(const Timeline& timeline);

/// A line of a trace: a moment, or a fold that begins at it.
struct TraceLine {
    std::size_t moment = 0;
    std::size_t count = 1; // of the moments that it stands for
    std::string fold{};

    [[nodiscard]] std::string text(const Timeline& timeline) const;
};
/// The lines for the moments before `end`. Requires: with `fold`, end is that of the failure
std::vector<TraceLine> trace_lines(const Timeline& timeline, std::size_t end, bool fold);

} // namespace promtact::sim
