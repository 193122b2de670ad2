// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text/chart_axis.hpp>
#include <promtact/base/text/markup.hpp>
#include <promtact/comparison/statistics.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/svg_chart.hpp>

#include "bench/report.hpp"

namespace promtact::harness::bench {
namespace {

// The drawing's own units; the page scales it.
constexpr std::int64_t bars_left = 200;
constexpr std::int64_t bars_right = 520;
constexpr std::int64_t bars_top = 30;
constexpr std::int64_t row_height = 18;
constexpr std::size_t curves_max = 8;

std::vector<const RungResult*> drawn(const SectionResult& result) {
    std::vector<const RungResult*> rungs;
    for (const RungResult& rung : result.rungs)
        if (rung.failure.empty() && rung.total.operations > 0) rungs.push_back(&rung);
    return rungs;
}

std::uint64_t highest(const std::vector<const RungResult*>& rungs) {
    std::uint64_t most = 1;
    for (const RungResult* rung : rungs)
        most = std::max(most, std::ranges::max(rung->ops_per_round));
    return most;
}

std::string bar_of(const RungResult& rung, std::int64_t top, const markup::Axis& axis) {
    const auto [low, high] = std::ranges::minmax(rung.ops_per_round);
    const std::uint64_t ops = median(rung.ops_per_round);
    const std::int64_t middle = top + row_height / 2;
    return markup::label(bars_left - 8, middle + 4, "end", rung.job.name) +
           markup::box(bars_left, top + 3, axis.at(ops) - bars_left, row_height - 6, "#4a7fb5") +
           markup::line(axis.at(low), middle, axis.at(high), middle, "#1c2330") +
           markup::label(
               bars_right + 10, middle + 4, "start",
               gates::grouped(ops) + "/s, p50 " + gates::duration_text(rung.total.latency.p50()) +
                   ", p99 " + gates::duration_text(rung.total.latency.p99()),
               "#566070");
}

std::string bars(const std::vector<const RungResult*>& rungs, const std::string& title) {
    const markup::Axis axis(markup::Scale::linear, 0, highest(rungs), bars_left, bars_right);
    std::string svg;
    std::int64_t top = bars_top;
    for (const RungResult* rung : rungs) {
        svg += bar_of(*rung, top, axis);
        top += row_height;
    }
    svg += markup::line(bars_left, bars_top, bars_left, top, "#aab3bf");
    return markup::chart(title + ": operations per second", top + 4, svg);
}

std::string curves(const std::vector<const RungResult*>& rungs, const std::string& title) {
    std::vector<gates::Curve> list;
    for (const RungResult* rung : rungs)
        if (list.size() < curves_max) list.push_back({rung->job.name, &rung->total.latency});
    return gates::cdf_svg(list, title + ": latency per operation", "ns");
}

} // namespace

std::string ladder_page(const std::vector<SectionResult>& results, std::string_view subtitle) {
    using markup::element;
    std::string html = element("p", subtitle);
    html += "<p>Bars are operations per second, median of the rounds; the line spans the slowest "
            "and the fastest round. Compare rows within a section only.</p>\n";
    for (const SectionResult& result : results) {
        const std::string& title = result.section.title;
        html += element("h2", title) + element("p", result.section.question) + "\n";
        if (const std::vector<const RungResult*> rungs = drawn(result); !rungs.empty())
            html += markup::figure(bars(rungs, title)) + markup::figure(curves(rungs, title));
        for (const RungResult& rung : result.rungs) {
            if (!rung.failure.empty())
                html += element("p", rung.job.name + " could not run: " + rung.failure) + "\n";
        }
    }
    return markup::page("Storage ladder", "", html);
}

} // namespace promtact::harness::bench
