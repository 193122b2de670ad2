// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Draws operations as bars on one lane per client. It is here, below the simulator and the chaos
// runner, so that the pages of both can use it.
#pragma once

#include <cstdint>
#include <span>
#include <string>

namespace promtact::lin {

struct LaneBar {
    std::uint64_t client = 0;
    std::uint64_t begin = 0; // in any unit: only the order of all begins and ends is drawn
    std::uint64_t end = 0;
    std::string label{};
    std::string tooltip{};
    bool highlighted = false;
    bool unknown = false; // the outcome; drawn dashed
};

/// An <svg> element that needs no style sheet. The axis is stretched so that every label fits.
/// Labels and tooltips are plain text.
std::string lanes_svg(std::span<const LaneBar> bars);

} // namespace promtact::lin
