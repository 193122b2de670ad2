// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/text/chart_axis.hpp>
#include <promtact/base/text/markup.hpp>
#include <promtact/gates/format.hpp>

#include "report_internal.hpp"

namespace promtact::gates::stalls {
namespace {

using markup::element;

constexpr std::string_view page_css = "td:not(:last-child) { white-space: nowrap }\n"
                                      "ul { margin: 4px 0 }\n";
constexpr std::int64_t plot_left = 64;
constexpr std::int64_t plot_right = markup::chart_width - 24;
constexpr std::int64_t plot_top = 40;
constexpr std::int64_t plot_bottom = 220;

std::string html_table(std::string_view title, const Cells& cells) {
    if (cells.size() == 1) return "";
    std::string html = element("h2", title) + "<div class=\"scroll\"><table>\n";
    for (const auto& row : cells) {
        html += "<tr>";
        for (const std::string& cell : row)
            html += element(&row == &cells.front() ? "th" : "td", cell);
        html += "</tr>\n";
    }
    return html + "</table></div>\n";
}

std::string round_time(std::uint64_t ns) {
    return ns == 0 ? "0" : format_duration(std::chrono::nanoseconds(ns));
}

std::string stacked_chart(const Watched& watched) {
    const Timeline& timeline = watched.ledger.timeline;
    std::uint64_t highest = 0;
    for (const Split& split : timeline.intervals)
        highest = std::max(highest, total(split));
    if (highest == 0) return "";
    const std::uint64_t end_ns = timeline.intervals.size() * timeline.interval_ns;
    const markup::Axis x(markup::Scale::time, 0, end_ns, plot_left, plot_right);
    const markup::Axis y(markup::Scale::time, 0, highest, plot_bottom, plot_top);
    std::string svg;
    for (const std::uint64_t tick : y.ticks(30)) {
        svg += markup::line(plot_left, y.at(tick), plot_right, y.at(tick), "#e2e5ea");
        svg += markup::label(plot_left - 6, y.at(tick) + 4, "end", round_time(tick));
    }
    for (const std::uint64_t tick : x.ticks(70))
        svg += markup::label(x.at(tick), plot_bottom + 16, "middle", round_time(tick));
    for (std::size_t at = 0; at < timeline.intervals.size(); ++at) {
        const std::int64_t left = x.at(at * timeline.interval_ns);
        const std::int64_t width = x.at((at + 1) * timeline.interval_ns) - left - 1;
        std::uint64_t stacked = 0;
        for (const Wait wait : waits) {
            const std::int64_t bottom = y.at(stacked);
            stacked += timeline.intervals[at][wait];
            const std::int64_t top = y.at(stacked);
            if (top < bottom) svg += markup::box(left, top, width, bottom - top, info(wait).colour);
        }
    }
    std::int64_t entries = 0;
    std::int64_t baseline = 0;
    const Split stalled = watched.ledger.stalled();
    for (const Wait wait : waits) {
        if (stalled[wait] == 0) continue;
        const std::int64_t left = plot_left + entries % 4 * 170;
        baseline = plot_bottom + 42 + entries++ / 4 * 18;
        svg += markup::box(left, baseline - 10, 11, 11, info(wait).colour);
        svg += markup::label(left + 16, baseline, "start", info(wait).label);
    }
    const std::string title = "Stalled time of all threads per " +
                              round_time(timeline.interval_ns) + ", from " +
                              format_utc(watched.started);
    return markup::figure(markup::chart(title, baseline + 12, svg));
}

} // namespace

std::string summary_page(const Watched& watched) {
    constexpr std::array styles{"good", "bad", "undecided", "undecided"};
    const Assessment& assessment = watched.assessment;
    std::string html = std::string("<div class=\"verdict ") + styles[assessment.outcome] + "\">" +
                       element("strong", outcome_names[assessment.outcome]) +
                       element("p", headline(watched));
    if (!assessment.warning.empty()) html += element("p", "Warning: " + assessment.warning);
    for (const std::string& path : watched.known.untimed)
        html += element("p", "Not timed: " + path);
    if (const std::string unseen = blind_spots_text(watched); !unseen.empty())
        html += element("p", unseen);
    html += "</div>\n" + html_table("The longest outages", outage_table(watched)) +
            stacked_chart(watched);
    for (const Diagnosis& diagnosis : assessment.diagnoses) {
        html += element("h2", diagnosis.summary) + "<ul>";
        for (const std::string& line : diagnosis.evidence)
            html += element("li", line);
        html += "</ul>\n";
        if (!diagnosis.remedy.empty())
            html += "<p><b>To do:</b> " + markup::escaped(diagnosis.remedy) + "</p>\n";
    }
    Cells longest{{"Time", "Took", "Call", "Cause"}};
    for (const Stall& stall : watched.ledger.longest)
        longest.push_back(stall_cells(stall, watched.started));
    html += html_table("Syncs", sync_cells(watched.ledger));
    html += html_table("Where the stalled time went", wait_cells(watched.ledger));
    html += html_table("The longest stalls", longest);
    return markup::page("Promtact watch: " + watched.server.command, page_css, html);
}

} // namespace promtact::gates::stalls
