// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/chart_axis.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/markup.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/svg_chart.hpp>

namespace promtact::gates {
namespace {

using markup::Axis;

constexpr std::int64_t height = 300;
constexpr std::int64_t left_edge = 50;
constexpr std::int64_t right_edge = 740;
constexpr std::int64_t top = 44;
constexpr std::int64_t bottom = 254;
constexpr std::int64_t bars = 60;
constexpr std::array<std::string_view, 8> colours{"#b0b0b0", "#c8a46a", "#7fb07f", "#9a86b8",
                                                  "#d08c8c", "#6aa5b8", "#8c8c5a", "#1f5fa8"};

Axis value_axis(std::uint64_t min, std::uint64_t max) {
    return {markup::Scale::logarithmic, min, max, left_edge, right_edge};
}

Axis count_axis(std::uint64_t most) {
    return {markup::Scale::linear, 0, most, bottom, top};
}

std::string axis_labels(const Axis& axis, std::string_view unit) {
    std::string out = markup::line(left_edge, bottom, right_edge, bottom, "#444444");
    for (const std::uint64_t value : axis.ticks(64)) {
        const std::int64_t x = axis.at(value);
        out += markup::line(x, bottom, x, bottom + 5, "#444444");
        out += markup::label(x, bottom + 18, "middle", value_text(value, unit));
    }
    return out;
}

std::string percentile_marks(const Histogram& histogram, const Axis& axis, std::string_view unit) {
    const std::pair<std::string, std::uint64_t> marks[] = {
        {"p50", histogram.p50()}, {"p99", histogram.p99()}, {"p99.9", histogram.p999()}};
    std::string out;
    std::int64_t row = 0;
    for (const auto& [name, value] : marks) {
        const std::int64_t x = axis.at(value);
        const std::int64_t y = top - 10 + row * 14;
        const bool flip = x > right_edge - 130;
        out += markup::line(x, y + 3, x, bottom, "#b03030");
        out += markup::label(
            flip ? x - 4 : x + 4, y + 4, flip ? "end" : "start",
            name + " " + value_text(value, unit));
        ++row;
    }
    return out;
}

std::string
curve_path(const Histogram& histogram, const Axis& axis, std::string_view colour, bool strong) {
    std::string points;
    std::uint64_t seen = 0;
    std::int64_t last_x = 0;
    std::int64_t last_y = 0;
    const auto point = [&](std::int64_t x, std::int64_t y) {
        if (x == last_x && y == last_y) return;
        points += format_text("{}{},{}", points.empty() ? "" : " ", x, y);
        last_x = x;
        last_y = y;
    };
    point(axis.at(histogram.min()), bottom);
    for (const Histogram::Bucket& bucket : histogram.buckets()) {
        const std::int64_t x = axis.at(std::min(bucket.high, histogram.max()));
        point(x, last_y);
        seen += bucket.count;
        point(x, count_axis(histogram.count()).at(seen));
    }
    point(right_edge, last_y);
    return "<polyline fill=\"none\" stroke=\"" + std::string(colour) + "\" stroke-width=\"" +
           (strong ? "2" : "1") + "\" points=\"" + points + "\"/>\n";
}

} // namespace

std::string
histogram_svg(const Histogram& histogram, std::string_view title, std::string_view unit) {
    PROMTACT_ASSERT(histogram.count() > 0);
    const Axis axis = value_axis(histogram.min(), histogram.max());
    std::array<std::uint64_t, bars> counts{};
    for (const Histogram::Bucket& bucket : histogram.buckets()) {
        const std::int64_t bar =
            (axis.at(bucket.low) - left_edge) * bars / (right_edge - left_edge);
        counts[static_cast<std::size_t>(std::min(bar, bars - 1))] += bucket.count;
    }
    const Axis heights = count_axis(*std::max_element(counts.begin(), counts.end()));
    std::string out;
    for (std::int64_t i = 0; i < bars; ++i) {
        const std::uint64_t count = counts[static_cast<std::size_t>(i)];
        if (count == 0) continue;
        const std::int64_t x = left_edge + i * (right_edge - left_edge) / bars;
        const std::int64_t next = left_edge + (i + 1) * (right_edge - left_edge) / bars;
        // A rare value is still a value: every bar is at least one pixel high.
        const std::int64_t y = std::min(heights.at(count), bottom - 1);
        out += markup::box(x, y, next - x - 1, bottom - y, "#4a7fb5");
    }
    out += axis_labels(axis, unit);
    out += percentile_marks(histogram, axis, unit);
    out += markup::label(
        left_edge, height - 8, "start",
        grouped(histogram.count()) + " samples, " + value_text(histogram.min(), unit) + " to " +
            value_text(histogram.max(), unit) + ", logarithmic axis");
    return markup::chart(title, height, out);
}

std::string
cdf_svg(const std::vector<Curve>& curves, std::string_view title, std::string_view unit) {
    PROMTACT_ASSERT(!curves.empty());
    PROMTACT_ASSERT(curves.size() <= colours.size());
    std::uint64_t min = UINT64_MAX;
    std::uint64_t max = 0;
    for (const Curve& curve : curves) {
        PROMTACT_ASSERT(curve.histogram->count() > 0);
        min = std::min(min, curve.histogram->min());
        max = std::max(max, curve.histogram->max());
    }
    const Axis axis = value_axis(min, max);
    std::string out = axis_labels(axis, unit);
    for (const std::uint64_t percent : {0U, 25U, 50U, 75U, 100U}) {
        const std::int64_t y = count_axis(100).at(percent);
        out += markup::line(left_edge, y, right_edge, y, "#dddddd");
        out += markup::label(left_edge - 6, y + 4, "end", std::to_string(percent) + " %");
    }
    for (std::size_t i = 0; i < curves.size(); ++i) {
        // The newest takes the strong colour however many there are.
        const std::size_t colour = i + colours.size() - curves.size();
        out += curve_path(*curves[i].histogram, axis, colours[colour], i + 1 == curves.size());
        const auto row = static_cast<std::int64_t>(curves.size() - 1 - i);
        out += markup::label(
            right_edge - 4, bottom - 10 - row * 14, "end", curves[i].name, colours[colour]);
    }
    return markup::chart(title, height, out);
}

} // namespace promtact::gates
