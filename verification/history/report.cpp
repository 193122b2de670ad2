// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>

#include <promtact/base/text/format.hpp>
#include <promtact/base/text/markup.hpp>
#include <promtact/history/report.hpp>
#include <promtact/lin/lanes.hpp>

#include "page_internal.hpp"
#include "wording_internal.hpp"

namespace promtact::history {
namespace {

using detail::html_table;
using markup::element;

constexpr std::string_view timeline_css = R"(
.ok { color: #2f74c0 } .fail { color: #6b7280 } .info { color: #d9480f }
.timeline { min-width: 800px; font-size: 12px }
.timeline text, .bar { fill: currentColor }
.heading { font-weight: 600; font-size: 14px }
.end { text-anchor: end } .middle { text-anchor: middle }
.grid { stroke: #0002 }
.fault { fill: #f7d488 } .shade { fill: #f0b42930 } .leader { fill: #dcd3f5 }
.alert { fill: #f3a6a6 } .phase { fill: #dfe3e9 } .hatch { stroke: #c3c9d2 }
.idle { fill: url(#hatch) }
.election { stroke: #6741d9; stroke-dasharray: 4 3 }
.conflict { stroke: #c62828; stroke-width: 2 }
.dots { stroke: currentColor; stroke-width: 3; stroke-linecap: round; opacity: .75 }
)";

std::string table_section(std::string_view title, const detail::Table& table) {
    return table.size() > 1 ? element("h2", title) + html_table(table) : "";
}

/// The conflict and its neighbours on the same key; without a conflict, the first operations.
std::set<std::size_t> operations_to_draw(const History& history, const Analysis& analysis) {
    const std::vector<Operation>& all = history.operations;
    std::set<std::size_t> chosen(analysis.conflict.begin(), analysis.conflict.end());
    for (std::size_t i = 0; analysis.conflict.empty() && i < all.size() && i < 100; ++i)
        chosen.insert(i);
    for (const std::size_t index : analysis.conflict) {
        for (std::size_t i = index + 1; i < all.size(); ++i) {
            if (all[i].key != analysis.key || all[i].outcome == Outcome::fail) continue;
            chosen.insert(i);
            break;
        }
    }
    return chosen;
}

std::string lanes_section(const History& history, const Analysis& analysis) {
    std::vector<lin::LaneBar> bars;
    for (const std::size_t index : operations_to_draw(history, analysis)) {
        const Operation& one = history.operations[index];
        std::string when = format_text("line {}", one.line);
        if (history.timed)
            when = detail::show_time(one.begin_ns) + " to " + detail::show_time(one.end_ns);
        bars.push_back(
            {.client = one.client,
             .begin = one.begin,
             .end = one.end,
             .label = detail::show_action(one),
             .tooltip = when,
             .highlighted = std::ranges::binary_search(analysis.conflict, index),
             .unknown = one.outcome == Outcome::info});
    }
    const bool conflict = !analysis.conflict.empty();
    return format_text(
        "<h2>{}</h2><p class='note'>{}Bars show order and overlap, not duration. A dashed "
        "operation has an unknown outcome.</p>\n<div class='scroll'>{}</div>\n{}",
        conflict ? "Conflicting operations" : "First operations",
        conflict ? "The conflict is red; some neighbouring operations are grey. " : "",
        lin::lanes_svg(bars),
        conflict ? html_table(detail::conflict_table(history, analysis)) : "");
}

detail::Table latency_table(const History& history, bool outline) {
    std::map<std::pair<Function, std::string_view>, std::vector<std::uint64_t>> latencies;
    for (const Operation& one : history.operations) {
        const std::string_view name =
            outline && one.value ? std::string_view(*one.value) : to_string(one.function);
        if (one.completed()) latencies[{one.function, name}].push_back(one.end_ns - one.begin_ns);
    }
    detail::Table table{{"operation", "completed", "p50", "p90", "p99", "max"}};
    for (auto& [function, all] : latencies) {
        std::sort(all.begin(), all.end());
        table.push_back({std::string(function.second), std::to_string(all.size())});
        for (const std::size_t percent : {50U, 90U, 99U, 100U}) {
            const std::uint64_t latency = all[(all.size() * percent + 99) / 100 - 1];
            table.back().push_back(format_text("{:.3f} ms", static_cast<double>(latency) / 1e6));
        }
    }
    return table;
}

detail::Table error_table(const History& history) {
    std::map<std::pair<Outcome, std::string_view>, std::uint64_t> counts;
    for (const Operation& one : history.operations)
        if (!one.completed() && !one.error.empty()) ++counts[{one.outcome, one.error}];
    detail::Table table{{"count", "outcome", "error"}};
    while (!counts.empty() && table.size() <= 10) {
        const auto most =
            std::ranges::max_element(counts, {}, [](auto& one) { return one.second; });
        table.push_back(
            {std::to_string(most->second),
             most->first.first == Outcome::fail ? "failed" : "unknown",
             std::string(most->first.second.substr(0, 200))});
        counts.erase(most);
    }
    return table;
}

std::string run_sections(const Run& run) {
    detail::Table faults{{"fault", "from", "to", "evidence"}};
    for (const FaultWindow& one : run.faults) {
        faults.push_back(
            {one.name, detail::show_time(one.begin_ns), detail::show_time(one.end_ns),
             one.evidence});
    }
    detail::Table leaders{{"time", "leader", "term"}};
    for (const LeaderChange& one : run.leaders) {
        leaders.push_back(
            {detail::show_time(one.time_ns), one.node.empty() ? "none" : one.node,
             one.term == 0 ? "" : std::to_string(one.term)});
    }
    detail::Table facts(1); // no column names
    for (const NamedText& fact : run.facts)
        facts.push_back({fact.name, fact.text});
    std::string html = table_section("Faults", faults) + table_section("Leader changes", leaders) +
                       table_section("Run", facts);
    if (!run.logs.empty()) html += element("h2", "Logs");
    for (const NamedText& log : run.logs) {
        html += format_text(
            "<details>{}{}</details>\n", element("summary", log.name), element("pre", log.text));
    }
    return html;
}

} // namespace

namespace detail {

std::string html_table(const Table& table) {
    std::string html = "<div class='scroll'><table>\n";
    for (const auto& row : table) {
        html += "<tr>";
        for (const std::string& cell : row)
            html += element(&row == table.data() ? "th" : "td", cell);
        html += "</tr>\n";
    }
    return html + "</table></div>\n";
}

std::string verdict_box(std::string_view checked, const Analysis& analysis, const Run& run) {
    const std::string_view verdict = run.verdict.empty() ? checked : run.verdict;
    std::string_view style = "undecided";
    if (verdict == "pass" || verdict == "linearizable") style = "good";
    if (verdict == "fail" || verdict == "violation" || verdict == "error") style = "bad";
    std::string html = format_text("<div class='verdict {}'>{}", style, element("strong", verdict));
    if (!run.reason.empty()) html += element("p", run.reason);
    for (const std::string& note : run.notes)
        html += element("p", note);
    if (run.reason.find(analysis.summary) == std::string::npos) {
        const std::string prefix =
            verdict == checked ? "" : format_text("History check ({}): ", checked);
        html += element("p", prefix + analysis.summary);
    }
    for (const std::string& warning : warnings_of(analysis))
        html += element("p", "Warning: " + warning);
    return html + "</div>\n";
}

std::string page(
    std::string_view title, std::string_view body, const History& history, bool outline,
    const Analysis& analysis, const Run& run) {
    std::string html(body);
    if (history.timed && !history.operations.empty()) {
        html += format_text(
            "<h2>Timeline</h2><p class='note'><span class='ok'>● completed</span> &nbsp; "
            "<span class='fail'>● failed</span> &nbsp; <span class='info'>● unknown outcome</span> "
            "&nbsp; Faults are shaded. A dashed line marks a new leader.</p>\n"
            "<div class='scroll'>{}</div>\n",
            detail::timeline_svg(history, analysis, run));
    }
    for (const NamedTable& one : run.findings) {
        html += element("h2", one.name) + element("p", one.note, "note") + html_table(one.rows);
    }
    if (history.timed)
        html += table_section("Latency by operation", latency_table(history, outline));
    html += table_section("Most frequent errors", error_table(history));
    return markup::page(title, timeline_css, html + run_sections(run));
}

} // namespace detail

std::string to_html(const History& history, const Analysis& analysis, const Run& run) {
    std::string body = detail::verdict_box(lin::to_string(analysis.verdict), analysis, run);
    body += format_text(
        "<p class='note'>Operations: {}. Covered: {}. Model: {}.</p>\n",
        detail::show_counts(analysis.counts), detail::show_coverage(analysis),
        markup::escaped(detail::show_model(history)));
    if (!analysis.conflict.empty() || !history.timed) body += lanes_section(history, analysis);
    const std::string title = run.title.empty() ? "Linearizability report" : run.title;
    return detail::page(title, body, history, false, analysis, run);
}

} // namespace promtact::history
