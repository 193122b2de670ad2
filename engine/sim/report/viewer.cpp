// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstdint>
#include <ranges>
#include <string>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/lin/lanes.hpp>
#include <promtact/sim/viewer.hpp>

#include "folds_internal.hpp"
#include "report_internal.hpp"
#include "viewer_internal.hpp"
#include "viewer_page_internal.hpp"

namespace promtact::sim {
namespace {

void write_faults(JsonWriter& json, const Case& run) {
    json.array("windows");
    for (std::size_t i = 0; i < run.scenario.faults.size(); ++i) {
        const Fault& fault = run.scenario.faults[i];
        json.object_item();
        json.field("id", std::uint64_t{config_of(run).fault_id(i)});
        json.field("name", name_of(fault));
        json.field("kind", to_string(fault.kind));
        json.field("start", fault.start.value());
        json.field("end", std::min(fault.end.value(), run.scenario.steps + 1));
        json.end();
    }
    json.end();
}

/// The conflict and the latest other operations on its key. Without a conflict, the operations
/// where the page opens: the last of a failed run, else the first.
std::string operations_svg(const Timeline& timeline) {
    const HistoryReport& history = timeline.report.clients.history;
    const std::uint64_t end = timeline.dropped + timeline.failure_end;
    std::vector<const ClientSpan*> spans;
    for (const auto& [id, span] : timeline.operations) {
        const bool related =
            history.conflict.empty() || std::to_string(span.request.key) == history.key;
        if (related && span.begin < end) spans.push_back(&span);
    }
    if (timeline.report.stop) std::ranges::reverse(spans);
    const std::size_t others_max = history.conflict.empty() ? 12 : 4;
    std::size_t others = 0;
    std::vector<lin::LaneBar> bars;
    for (const ClientSpan* span : spans) {
        const bool conflicts = timeline.conflicts(span->request.id);
        if (!conflicts && ++others > others_max) continue;
        bars.push_back(
            {.client = span->request.client,
             .begin = span->begin,
             .end = span->answer ? span->end : ~std::uint64_t{0},
             .label = label_of(*span),
             .tooltip =
                 span->answer
                     ? format_text(
                           "steps {} to {}", span->begin_step.value(), span->end_step.value())
                     : format_text("sent at step {}, never answered", span->begin_step.value()),
             .highlighted = conflicts,
             .unknown = !span->answer || span->answer->unknown});
    }
    return bars.empty() ? std::string() : lin::lanes_svg(bars);
}

void write_explanation(JsonWriter& json, const Timeline& timeline) {
    json.field_bool("stopped", timeline.report.stop.has_value());
    json.field("violation_step", failure_step(timeline.report).value());
    json.field("violation_row", std::uint64_t{timeline.failure_end});
    json.numbers("conflict", timeline.report.clients.history.conflict);
    json.field("operations_svg", operations_svg(timeline));
    const Causes causes = causes_of(timeline);
    json.field("causes_omitted", std::uint64_t{causes.omitted});
    json.array("causes");
    for (const std::size_t index : causes.moments) {
        json.object_item();
        json.field("row", std::uint64_t{index});
        json.field("text", line_of(timeline.moments[index]));
        json.end();
    }
    json.end();
}

void write_folds(JsonWriter& json, const Timeline& timeline) {
    json.array("folds");
    for (const Fold& fold : folds_of(timeline)) {
        json.object_item();
        json.field("row", std::uint64_t{fold.first});
        json.field("count", std::uint64_t{fold.end - fold.first});
        json.field("text", fold.text);
        json.end();
    }
    json.end();
}

/// Whether the run had events after the last one that the timeline kept.
bool ends_early(const Timeline& timeline) {
    for (const Moment& moment : std::views::reverse(timeline.moments))
        if (!moment.disk) return moment.event.sequence < timeline.report.end.event;
    return false;
}

/// JSON inside a script element: nothing in it may end the element.
std::string inside_script(std::string text) {
    for (std::size_t at = text.find('<'); at != std::string::npos; at = text.find('<', at))
        text.replace(at, 1, "\\u003c");
    return text;
}

} // namespace

std::uint64_t ViewerPage::number_of(const std::string& text) {
    const auto [at, added] = numbers_.try_emplace(text, words_.size());
    if (added) words_.push_back(text);
    return at->second;
}

void ViewerPage::look_at(const Session& session) {
    const std::uint64_t step = session.place().step.value();
    const std::vector<NodeState> nodes = session.nodes();
    last_.resize(nodes.size(), {2, 0});
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        const std::array<std::uint64_t, 2> now{nodes[i].up ? 1U : 0U, number_of(nodes[i].words)};
        if (last_[i] == now) continue;
        last_[i] = now;
        states_.push_back({step, nodes[i].id.value(), now[0], now[1]});
    }
    const std::uint64_t leader = session.leader().value_or(NodeId(0)).value();
    if (leader != (leaders_.empty() ? 0 : leaders_.back()[1])) leaders_.push_back({step, leader});
}

void ViewerPage::write_rows(JsonWriter& json, const Timeline& timeline) {
    json.array("timeline");
    for (const Moment& moment : timeline.moments) {
        const engine::Event& event = moment.event;
        const bool window =
            event.kind == engine::EventKind::begin || event.kind == engine::EventKind::end;
        const std::uint64_t kind =
            moment.disk ? engine::all_event_kinds.size() + static_cast<std::uint64_t>(*moment.disk)
                        : static_cast<std::uint64_t>(event.kind);
        const std::array<std::uint64_t, 10> row{
            event.time.value(),
            kind,
            event.from.value(),
            event.to.value(),
            window ? event.digest.low : event.message,
            moment.sent.value(),
            number_of(moment.words),
            moment.sent_after - std::min(moment.sent_after, timeline.dropped),
            moment.client,
            moment.operation};
        json.numbers_item(row);
    }
    json.end();
    json.array("states");
    for (const auto& row : states_)
        json.numbers_item(row);
    json.end();
    json.array("leaders");
    for (const auto& row : leaders_)
        json.numbers_item(row);
    json.end();
    json.strings("words", words_);
}

std::string ViewerPage::render(
    const std::string& protocol, const Case& run, const Timeline& timeline,
    const std::string& again, const std::string& divergence) {
    const RunReport& report = timeline.report;
    JsonWriter json;
    json.field("schema", "promtact.page/1");
    write_report(json, protocol, run, report);
    json.field("property", outcome_of(report).property);
    json.field("headline", headline(report));
    json.field("again", again);
    json.field("divergence", divergence);
    json.field_bool("dropped_events", timeline.dropped > 0 || ends_early(timeline));
    write_faults(json, run);
    std::vector<std::string> kinds;
    kinds.reserve(engine::all_event_kinds.size());
    for (const engine::EventKind kind : engine::all_event_kinds)
        kinds.emplace_back(to_string(kind));
    kinds.insert(kinds.end(), {"disk-change", "disk-sync", "disk-error", "disk-loss"});
    json.strings("kinds", kinds);
    write_explanation(json, timeline);
    write_folds(json, timeline);
    write_rows(json, timeline);
    const std::string_view page = viewer_page();
    constexpr std::string_view mark = "@PROMTACT_DATA@";
    const std::size_t at = page.find(mark);
    PROMTACT_ASSERT(at != std::string_view::npos);
    return std::string(page.substr(0, at)) + inside_script(json.finish()) +
           std::string(page.substr(at + mark.size()));
}

std::string render_page(const Protocol& protocol, const Case& run, const std::string& again) {
    ViewerPage page;
    const Timeline timeline =
        timeline_of(protocol, run, [&page](const Session& session) { page.look_at(session); });
    return page.render(protocol.name, run, timeline, again);
}

} // namespace promtact::sim
