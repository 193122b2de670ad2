// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the reports say about actions and roles.

#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "plan/roles_internal.hpp"
#include "plan/settings_internal.hpp"
#include "records/output_internal.hpp"
#include "report_internal.hpp"

namespace promtact::chaos {
namespace {

std::string action_evidence(const ActionReport& one) {
    if (!one.started) return "never started";
    std::string text = one.outcome;
    if (!one.finished) text += text.empty() ? "did not finish" : "; did not finish";
    if (one.attempts > 1) text += format_text(" after {} attempts", one.attempts);
    return one.after_faults ? text + "; finished after the last step" : text;
}

} // namespace

std::string actions_text(const Report& report) {
    std::string text;
    for (const ActionReport& one : report.actions) {
        const std::string window = format_text(
            "{:.2f}-{:.2f} s", static_cast<double>(one.begin_ns) / 1e9,
            static_cast<double>(one.end_ns) / 1e9);
        text += format_text(
            "{:<24} {:>15}  {}\n", "action: " + action_title(one.action), one.started ? window : "",
            action_evidence(one));
    }
    return text;
}

void write_actions(JsonWriter& json, const Report& report) {
    json.array("actions");
    for (const ActionReport& one : report.actions) {
        json.object_item();
        json.field("type", to_string(one.action.kind));
        json.field("node", one.action.node);
        json.field("name", one.action.name);
        json.field_bool("started", one.started);
        json.field_bool("finished", one.finished);
        json.field_bool("after_faults", one.after_faults);
        json.field("begin_ns", one.begin_ns);
        json.field("end_ns", one.end_ns);
        json.field("attempts", one.attempts);
        json.field("procedure", one.action.procedure);
        json.field_bool("failed", one.failed);
        json.field("outcome", one.outcome);
        json.end();
    }
    json.end();
}

void add_actions(history::Run& page, const Report& report, const std::filesystem::path& out) {
    for (std::size_t i = 0; i < report.actions.size(); ++i) {
        const ActionReport& one = report.actions[i];
        if (!one.started) continue;
        const std::string title = action_title(one.action);
        page.faults.push_back({"action: " + title, one.begin_ns, one.end_ns, action_evidence(one)});
        std::string output = sandbox::log_tail(out / "logs" / (action_log(i) + ".log"));
        if (!output.empty())
            page.logs.push_back({format_text("Action {}: {}", i + 1, title), std::move(output)});
    }
}

std::string describe_role(const RoleReport& role) {
    constexpr std::size_t listed_max = 8;
    std::vector<std::string> leaders;
    for (const history::LeaderChange& change : role.leaders) {
        if (!change.node.empty() && (leaders.empty() || leaders.back() != change.node))
            leaders.push_back(change.node);
    }
    if (leaders.size() > listed_max) {
        leaders[listed_max] = format_text("{} more", leaders.size() - listed_max);
        leaders.resize(listed_max + 1);
    }
    return format_text(
        "{} {}{}{}", role.role.nodes.size() == 1 ? "node" : "nodes",
        strings::joined(role.role.nodes, ","), leaders.empty() ? "" : "; led by ",
        strings::joined(leaders, ", then "));
}

void write_leaders(JsonWriter& json, const std::vector<history::LeaderChange>& leaders) {
    json.array("leaders");
    for (const history::LeaderChange& change : leaders) {
        json.object_item();
        json.field("time_ns", change.time_ns);
        json.field("node", parse_u64(change.node).value_or(0));
        json.field("term", change.term);
        json.end();
    }
    json.end();
}

void write_roles(JsonWriter& json, const Report& report) {
    json.array("roles");
    for (const auto& [role, leaders] : report.roles) {
        json.object_item();
        json.field("name", role.name);
        json.numbers("nodes", std::vector<std::uint64_t>(role.nodes.begin(), role.nodes.end()));
        write_leaders(json, leaders);
        json.end();
    }
    json.end();
}

} // namespace promtact::chaos
