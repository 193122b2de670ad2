// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <functional>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/protocol.hpp>

#include "folds_internal.hpp"
#include "report_internal.hpp"
#include "stall_internal.hpp"
#include "suspects_internal.hpp"
#include "sweep/coverage_internal.hpp"

namespace promtact::sim {
namespace {

std::string goal_line(const engine::Goals::Goal& goal) {
    std::string how = goal.times == 0 ? "not reached" : "reached";
    if (goal.times > 1) how += format_text(" {} times", goal.times);
    return format_text("goal      {}: {}\n", goal.sentence, how);
}

std::string requests_line(const RequestsReport& requests) {
    if (requests.asked == 0) return {};
    std::uint64_t failed = 0;
    std::string reasons;
    for (const RequestsReport::Reason& reason : requests.failed) {
        if (reason.count == 0) continue;
        failed += reason.count;
        reasons += format_text("{}{} {}", reasons.empty() ? "" : ", ", reason.word, reason.count);
    }
    return format_text(
        "requests  {} sent: {} succeeded, {} failed{}, {} in flight\n", requests.asked,
        requests.answered, failed, reasons.empty() ? "" : " (" + reasons + ")", requests.open);
}

std::string counters_text(const Scenario& scenario, const RunReport& report) {
    const engine::RunCounts& counts = report.counts;
    std::string text = format_text(
        "nodes     {}\nsteps     {} of {}\n", scenario.nodes, report.end.step.value(),
        scenario.steps);
    text += format_text(
        "messages  {} sent, {} delivered, {} lost, {} partitioned, {} duplicated, {} corrupted, {} "
        "lost to crashes\n",
        counts.sent, counts.delivered, counts.lost, counts.cut, counts.copied, counts.corrupted,
        counts.purged);
    text += format_text(
        "chance    {} lost, {} delayed, {} duplicated\n", report.chance.lost, report.chance.delayed,
        report.chance.copied);
    if (report.commands > 0) text += format_text("commands  {}\n", report.commands);
    return text;
}

std::vector<std::string> last_events(const Timeline& timeline, bool verbose) {
    const std::vector<TraceLine> all = trace_lines(timeline, timeline.failure_end, !verbose);
    const std::size_t count = std::min<std::size_t>(verbose ? 40 : last_events_shown, all.size());
    std::vector<std::string> lines;
    lines.reserve(count);
    for (const TraceLine& line : std::span(all).last(count))
        lines.push_back(line.text(timeline));
    return lines;
}

} // namespace

std::string
headline(engine::Verdict verdict, const std::string& property, const std::string& text) {
    if (property.empty()) return text;
    std::string name = property; // a missed bound goes on with "not within ..."
    if (verdict == engine::Verdict::fail)
        name = property == history_property ? "not linearizable" : "violated \"" + property + "\"";
    return text.empty() || text == invariant_text ? name : name + ": " + text;
}

std::string headline(const RunReport& report) {
    return headline(report.verdict, outcome_of(report).property, report.text);
}

int exit_of(engine::Verdict verdict) noexcept {
    switch (verdict) {
    case engine::Verdict::pass:
        return 0;
    case engine::Verdict::invalid:
    case engine::Verdict::budget_exhausted:
        return 5;
    default:
        return 1;
    }
}

std::string
text_of(const std::string& protocol, const Case& run, const RunReport& report, bool verbose) {
    const Scenario& scenario = run.scenario;
    std::string text = format_text(
        "scenario  {}\nprotocol  {}\nseed      {}\n", scenario.name, protocol,
        format_seed(scenario.seed));
    if (verbose) text += counters_text(scenario, report);
    if (report.clients.operations > 0) {
        text += format_text(
            "clients   {} operations, {} answered{}\n", report.clients.operations,
            report.clients.answered,
            report.clients.history.verdict == HistoryReport::Verdict::holds &&
                    report.clients.history.text.empty() && report.clients.history.property.empty()
                ? ", linearizable"
                : "");
    }
    text += requests_line(report.requests);
    if (report.restarts > 0) text += format_text("restarts  {}\n", report.restarts);
    for (const engine::Goals::Goal& goal : report.goals) {
        if (verbose || std::ranges::count(scenario.expect.goals, goal.sentence) > 0)
            text += goal_line(goal);
    }
    for (std::size_t i = 0; i < scenario.faults.size(); ++i) {
        text += format_text(
            "fault     {}: {}\n", name_of(scenario.faults[i]),
            i < report.fault_counts.size() ? report.fault_counts[i] : 0);
    }
    for (std::size_t i = 0; i < report.operation_counts.size(); ++i) {
        text += format_text(
            "operation {}: {}\n", name_of(scenario.operations[i]), report.operation_counts[i]);
    }
    text += coverage_text(report.properties, report.stop.has_value());
    text += forgotten_text(report.clients.forgotten);
    text += format_text("trace     {}\n", to_hex(report.end.trace));
    const std::string why = headline(report);
    return text +
           format_text(
               "verdict   {}{}{}\n", to_string(report.verdict), why.empty() ? "" : ": ", why);
}

std::string nodes_text(const RunReport& report) {
    std::string text;
    for (const NodeState& node : report.nodes) {
        if (node.up && node.words.empty()) continue;
        text += format_text(
            "  node {}{}{}{}\n", node.id.value(), node.up ? "" : " (down)",
            node.words.empty() ? "" : ": ", node.words);
    }
    if (text.empty()) return text;
    return (failure_step(report) < report.end.step ? "\nnodes at the end of the run:\n"
                                                   : "\nnodes:\n") +
           text;
}

std::string commands_text(const std::string& command) {
    // Flags go before the " -- " that begins a node program, outside the quotes of shell_word().
    std::size_t at = 0;
    for (bool quoted = false; at < command.size(); ++at) {
        if (!quoted && command.compare(at, 4, " -- ") == 0) break;
        if (command[at] == '\'' && (quoted || at == 0 || command[at - 1] != '\\')) quoted = !quoted;
    }
    return format_text(
        "\nview:     {} --html failure.html{}\nagain:    {}\n", command.substr(0, at),
        command.substr(at), command);
}

std::string failure_text(
    const RunReport& report, const Timeline& timeline, const std::string& command, bool verbose) {
    std::string text;
    if (report.stop && report.stop->violation)
        text += format_text("property  {}\n", report.stop->violation->property);
    const Step step = failure_step(report);
    text += format_text("place     seed {}, step {}", format_seed(report.end.seed), step.value());
    text += step == report.end.step ? format_text(", after event {}\n", report.end.event) : "\n";
    const Stall stall = stall_of(timeline);
    text += stall_text(timeline, stall) + causes_text(timeline);
    constexpr std::size_t trail_min = 20;
    constexpr std::size_t trail_room = 26;
    if (!verbose && (stall.owed_to_clients || !timeline.report.clients.history.conflict.empty()) &&
        timeline.failure_end > trail_min) {
        return text + "\n" + trail_text(timeline, trail_room) + nodes_text(report) +
               commands_text(command);
    }
    text += suspects_text(timeline);
    if (timeline.failure_end > 0) text += "\nlast events:\n";
    for (const std::string& line : last_events(timeline, verbose))
        text += "  " + line + "\n";
    return text + nodes_text(report) + commands_text(command);
}

bool is_of_schema(
    ObjectReader& object, JsonProblems& problems, std::string_view schema, std::string_view what) {
    if (object.any("schema") == nullptr && object.any("steps") != nullptr) {
        problems.add({1, 1}, format_text("this is a scenario, not {}: give it with -c", what));
        return false;
    }
    const std::string found = object.require_string("schema");
    if (found != schema && problems.empty()) {
        object.complain(
            "schema", format_text(
                          "is \"{}\", not \"{}\": this is not {}, or one of another version, which "
                          "only that version can read",
                          found, schema, what));
    }
    return found == schema;
}

engine::Verdict read_verdict(ObjectReader& fields) {
    const std::string word = fields.require_string("verdict");
    for (const engine::Verdict one : engine::all_verdicts)
        if (to_string(one) == word) return one;
    fields.complain("verdict", "is no verdict");
    return engine::Verdict::error;
}

Digest128 read_digest(ObjectReader& fields, std::string_view name) {
    const auto parsed = parse_digest128(fields.require_string(name));
    if (parsed) return *parsed;
    fields.complain(name, "says " + parsed.error().context);
    return {};
}

void read_objects(
    const JsonValue* array, JsonProblems& problems, const std::string& complaint,
    const std::function<void(ObjectReader&)>& read) {
    if (array == nullptr) return;
    for (const JsonValue& item : array->children) {
        if (item.kind != JsonKind::object) {
            problems.add(item.at, complaint);
            continue;
        }
        ObjectReader fields(item, problems);
        read(fields);
        fields.finish();
    }
}

void write_report(
    JsonWriter& json, const std::string& protocol, const Case& run, const RunReport& report) {
    json.field("scenario", run.scenario.name);
    json.field("protocol", protocol);
    json.field("seed", format_seed(run.scenario.seed));
    json.field("nodes", std::uint64_t{run.scenario.nodes});
    json.field("steps", report.end.step.value());
    json.field("steps_wanted", run.scenario.steps);
    json.field("verdict", to_string(report.verdict));
    json.field("text", report.text);
    json.field("trace", to_hex(report.end.trace));
    json.field("events", report.end.event);
    json.object("messages");
    json.field("sent", report.counts.sent);
    json.field("delivered", report.counts.delivered);
    json.field("lost", report.counts.lost);
    json.field("cut", report.counts.cut);
    json.field("copied", report.counts.copied);
    json.field("damaged", report.counts.corrupted);
    json.field("purged", report.counts.purged);
    json.end();
    json.object("chance");
    json.field("lost", report.chance.lost);
    json.field("delayed", report.chance.delayed);
    json.field("copied", report.chance.copied);
    json.end();
    json.field("commands", report.commands);
    json.field("restarts", report.restarts);
    json.field("operations", report.clients.operations);
    json.field("answered", report.clients.answered);
    if (report.clients.forgotten > 0) json.field("forgotten", report.clients.forgotten);
    if (report.requests.asked > 0) {
        json.object("requests");
        json.field("asked", report.requests.asked);
        json.field("answered", report.requests.answered);
        json.field("open", report.requests.open);
        json.object("failed");
        for (const RequestsReport::Reason& reason : report.requests.failed)
            if (reason.count > 0) json.field(reason.word, reason.count);
        json.end();
        json.end();
    }
    write_goals(json, report.goals);
    write_properties(json, report.properties);
    json.array("faults");
    for (std::size_t i = 0; i < run.scenario.faults.size(); ++i) {
        json.object_item();
        json.field("fault", name_of(run.scenario.faults[i]));
        json.field("struck", i < report.fault_counts.size() ? report.fault_counts[i] : 0);
        json.end();
    }
    json.end();
    json.array("operated");
    for (std::size_t i = 0; i < report.operation_counts.size(); ++i) {
        json.object_item();
        json.field("operation", name_of(run.scenario.operations[i]));
        json.field("taken", report.operation_counts[i]);
        json.end();
    }
    json.end();
}

void write_failure(
    JsonWriter& json, const RunReport& report, const Timeline& timeline,
    const std::string& command) {
    json.object("failure");
    const Outcome outcome = outcome_of(report);
    json.field("property", outcome.property);
    json.field("key", outcome.key);
    json.field("step", report.end.step.value());
    json.field("event", report.end.event);
    json.field("violation_step", failure_step(report).value());
    std::vector<std::string> causes;
    for (const std::size_t index : causes_of(timeline).moments)
        causes.push_back(line_of(timeline.moments[index]));
    json.strings("causes", causes);
    if (const Stall stall = stall_of(timeline); !stall.requests.empty())
        json.strings("stalled_requests", stall_lines(timeline, stall));
    json.strings("last_events", last_events(timeline, true));
    write_nodes(json, report.nodes);
    json.field("again", command);
    json.end();
}

void write_goals(JsonWriter& json, std::span<const engine::Goals::Goal> goals) {
    json.array("goals");
    for (const engine::Goals::Goal& goal : goals) {
        json.object_item();
        json.field("goal", goal.sentence);
        json.field("reached", goal.times);
        if (goal.seldom) json.field_bool("seldom", true);
        json.end();
    }
    json.end();
}

void write_nodes(JsonWriter& json, std::span<const NodeState> nodes) {
    json.array("nodes");
    for (const NodeState& node : nodes) {
        json.object_item();
        json.field("node", std::uint64_t{node.id.value()});
        json.field_bool("up", node.up);
        json.field("state", node.words);
        json.end();
    }
    json.end();
}

std::string sizes_text(const CaseSize& before, const CaseSize& after) {
    std::string text;
    const auto add = [&text](std::string_view what, std::uint64_t from, std::uint64_t to) {
        if (from == 0 && to == 0) return;
        text += format_text("{}{} {} -> {}", text.empty() ? "" : ", ", what, from, to);
    };
    add("faults", before.faults, after.faults);
    add("commands", before.commands, after.commands);
    add("restarts", before.restarts, after.restarts);
    add("nodes", before.nodes, after.nodes);
    add("steps", before.steps, after.steps);
    add("fates", before.fates, after.fates);
    return text;
}

} // namespace promtact::sim
