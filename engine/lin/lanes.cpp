// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <tuple>
#include <vector>

#include <promtact/base/text/markup.hpp>
#include <promtact/lin/lanes.hpp>

namespace promtact::lin {
namespace {

// In pixels.
constexpr std::size_t lane_height = 32;
constexpr std::size_t names_width = 90;
constexpr std::size_t event_gap = 10;
constexpr std::size_t label_padding = 6;

std::string attribute(std::string_view name, std::size_t value) {
    return std::string(" ").append(name) + "='" + std::to_string(value) + "'";
}

struct Extent {
    std::size_t left = 0;
    std::size_t right = 0;
};

/// Places each event right of the one before it, and each end beyond the label of its bar.
std::vector<Extent> lay_out(std::span<const LaneBar> bars) {
    std::vector<std::tuple<std::uint64_t, bool, std::size_t>> events;
    for (std::size_t i = 0; i < bars.size(); ++i) {
        events.emplace_back(bars[i].begin, false, i);
        events.emplace_back(std::max(bars[i].begin, bars[i].end), true, i);
    }
    std::sort(events.begin(), events.end());
    std::vector<Extent> extents(bars.size());
    std::size_t x = names_width;
    for (const auto& [time, is_end, i] : events) {
        const std::size_t label = bars[i].label.size() * 73 / 10; // of 12 px monospace
        x += event_gap;
        if (is_end) x = std::max(x, extents[i].left + label + 2 * label_padding);
        (is_end ? extents[i].right : extents[i].left) = x;
    }
    return extents;
}

} // namespace

std::string lanes_svg(std::span<const LaneBar> bars) {
    const std::vector<Extent> extents = lay_out(bars);
    std::size_t width = names_width;
    for (const Extent& extent : extents)
        width = std::max(width, extent.right + event_gap);
    std::map<std::uint64_t, std::size_t> tops;
    for (const LaneBar& bar : bars)
        tops[bar.client] = 0;

    std::string svg = "<svg role='img' aria-label='Operations by client' font-family='monospace'" +
                      attribute("font-size", 12) + attribute("width", width) +
                      attribute("height", tops.size() * lane_height) + ">\n";
    std::size_t y = 0;
    for (auto& [client, top] : tops) {
        top = y;
        y += lane_height;
        svg += "<text fill='currentColor'" + attribute("y", top + 20) + ">client " +
               std::to_string(client) + "</text><rect fill='#8886' height='1'" +
               attribute("x", names_width) + attribute("y", top + 16) +
               attribute("width", width - names_width) + "/>\n";
    }
    for (std::size_t i = 0; i < bars.size(); ++i) {
        const LaneBar& bar = bars[i];
        const std::size_t top = tops[bar.client];
        svg += "<g><title>" + markup::escaped(bar.tooltip) + "</title><rect rx='4' height='24'" +
               attribute("x", extents[i].left) + attribute("y", top + 4) +
               attribute("width", extents[i].right - extents[i].left);
        svg += bar.highlighted ? " fill='#fde0dd' stroke='#c62828' stroke-width='2'"
                               : " fill='#eef1f5' stroke='#9aa4b1'";
        if (bar.unknown) svg += " stroke-dasharray='4 3'";
        svg += "/><text fill='#1c2330'" + attribute("x", extents[i].left + label_padding) +
               attribute("y", top + 20) + ">" + markup::escaped(bar.label) + "</text></g>\n";
    }
    return svg + "</svg>\n";
}

} // namespace promtact::lin
