// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads what a cluster declares that it survives, and the actions that call its procedures.
#include <algorithm>
#include <array>
#include <cctype>

#include <promtact/base/text.hpp>
#include <promtact/scenario/kernel.hpp>

#include "roles_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace {

bool changes_a_node(const OperatorAction& action) {
    return action.kind != ActionKind::run || action.target_may_exit || !action.may_exit.empty();
}

// Roots, accounts and the members that remain are planned before the run, so they need an id.
bool works_on_any_target(const OperatorAction& action) {
    if (action.kind == ActionKind::run) return action.may_exit.empty();
    const bool moves = action.changes && (action.changes->root || action.changes->user);
    return action.on_target && action.kind != ActionKind::retire && !moves;
}

// Whether each node that the word may come to mean is a possible target.
bool covers_role(const Plan& plan, const Procedure& procedure, NodeId word) {
    const std::set<std::uint32_t> spares = spares_of(plan.cluster);
    for (std::uint32_t node = 1; node <= plan.scenario.nodes; ++node) {
        if (!may_select(plan.cluster, {word}, node) || spares.contains(node)) continue;
        if (std::ranges::count(procedure.nodes, node) == 0) return false;
    }
    return procedure.any_target;
}

// Keeps the targets on which the procedure can be completed. Returns why, if there is none.
std::string keep_possible_targets(const Plan& plan, Procedure& procedure) {
    const std::set<std::uint32_t> spares = spares_of(plan.cluster);
    std::string why = "it has only spares as targets";
    std::erase_if(procedure.nodes, [&](std::uint32_t node) {
        if (spares.contains(node)) return true;
        std::vector<OperatorAction> actions = procedure.actions;
        for (OperatorAction& action : actions)
            set_target(action, node);
        std::optional<ActionProblem> problem = rehearse(plan, actions);
        const auto is_late = [](const auto& one) { return one.on_target && one.first_start; };
        if (std::ranges::any_of(actions, is_late))
            problem = ActionProblem{.text = "it starts its target, which is running"};
        if (problem) why = problem->text;
        return problem.has_value();
    });
    return procedure.nodes.empty() ? why : "";
}

// So "all" means the nodes that are there.
void skip_absent_nodes(std::set<std::uint32_t> absent, Procedure& procedure) {
    std::vector<OperatorAction>& actions = procedure.actions;
    for (const OperatorAction& action : actions)
        if (action.kind == ActionKind::start && !action.on_target) absent.erase(action.node);
    std::erase_if(actions, [&](const OperatorAction& one) {
        return !one.on_target && absent.contains(one.node);
    });
}

// The starts of its actions count from that of the call.
Procedure read_stop(ObjectReader& fields, std::uint64_t start, const Scenario& scenario) {
    const std::uint64_t end = fields.require_u64("end", 0, scenario.steps);
    if (end < start) fields.complain("end", R"(is before "start")");
    OperatorAction stop{.kind = ActionKind::stop, .on_target = true};
    stop.grace = duration_field(fields, "grace", {}).value_or(stop.grace);
    const OperatorAction again{
        .kind = ActionKind::start, .start = end - std::min(start, end), .on_target = true};
    Procedure both{.actions = {stop, again}, .takes_role = true, .any_target = true};
    for (std::uint32_t node = 1; node <= scenario.nodes; ++node)
        both.nodes.push_back(node);
    return both;
}

} // namespace

std::set<std::uint32_t> spares_of(const Cluster& cluster) {
    std::set<std::uint32_t> spares;
    for (const auto& entry : cluster.procedures) {
        std::set<std::uint32_t> seen;
        for (const OperatorAction& action : entry.second.actions) {
            if (action.kind == ActionKind::run || action.on_target) continue;
            if (seen.insert(action.node).second && action.kind == ActionKind::start)
                spares.insert(action.node);
        }
    }
    return spares;
}

bool runs_built_in(const Cluster& cluster, const OperatorAction& action) {
    return cluster.built_in() && !action.procedure.empty() && !action.on_node &&
           !action.command.empty() && action.command[0] == "promtact";
}

void set_target(OperatorAction& action, std::uint32_t node) {
    PROMTACT_ASSERT(node > 0);
    if (action.on_target) action.node = node;
    if (action.target_may_exit) action.may_exit = {node};
}

void SettingsReader::read_survives(ObjectReader& cluster) {
    constexpr std::array<std::string_view, 10> known{"full",  "bitrot", "clock", "corrupt", "slow",
                                                     "stall", "eio",    "dns",   "port",    "cpu"};
    const JsonValue* list = cluster.optional_array("survives");
    if (list == nullptr) return;
    plan_.cluster.survives = string_items(*list, problems_);
    for (const JsonValue& kind : list->children) {
        if (kind.kind == JsonKind::text && std::ranges::count(known, kind.text) == 0)
            problems_.add(kind.at, "\"survives\" takes " + strings::joined(known));
    }
}

void SettingsReader::read_procedure(const JsonValue& value) {
    const auto is_plain = [](unsigned char one) {
        return std::isalnum(one) != 0 || one == '-' || one == '_';
    };
    if (value.name.empty() || !std::ranges::all_of(value.name, is_plain))
        return problems_.add(value.name_at, "a procedure's name has only letters, digits, - and _");
    if (value.kind != JsonKind::object) return problems_.add(value.at, "a procedure is an object");
    ObjectReader fields(value, problems_);
    Procedure& procedure = plan_.cluster.procedures[value.name];
    const JsonValue* steps = fields.require_array("actions");
    if (steps == nullptr) return;
    for (const JsonValue& step : steps->children) {
        if (step.kind != JsonKind::object) return problems_.add(step.at, "an action is an object");
        ObjectReader step_fields(step, problems_);
        for (OperatorAction& action : read_action(step_fields, value.name))
            procedure.actions.push_back(std::move(action));
        if (procedure.actions.size() > actions_max)
            return fields.complain("actions", "has more than 1000 actions");
    }
    const auto nodes = ids(fields, "nodes");
    for (std::uint32_t node = 1; node <= plan_.scenario.nodes; ++node)
        if (!nodes || std::ranges::count(*nodes, node) > 0) procedure.nodes.push_back(node);
    procedure.any_target = std::ranges::all_of(procedure.actions, works_on_any_target);
    procedure.takes_role = procedure.nodes.size() == plan_.scenario.nodes && procedure.any_target;
    procedure.disrupts = fields.optional_bool("damages").value_or(false) ||
                         std::ranges::any_of(procedure.actions, changes_a_node);
    procedure.repeats = !fields.optional_bool("once").value_or(false) && !procedure.disrupts;
    fields.finish();
}

void SettingsReader::read_procedures(ObjectReader& cluster) {
    constexpr std::size_t procedures_max = 32;
    const JsonValue* all = cluster.optional_object("procedures");
    if (all == nullptr) return;
    if (all->children.size() > procedures_max)
        return cluster.complain("procedures", "has more than 32");
    const std::size_t problems_before = problems_.total();
    for (const JsonValue& one : all->children)
        read_procedure(one);
    if (problems_.total() > problems_before) return;
    for (const JsonValue& one : all->children) {
        Procedure& procedure = plan_.cluster.procedures.at(one.name);
        skip_absent_nodes(spares_of(plan_.cluster), procedure);
        const std::string why = procedure.actions.empty() ? "it has no action on a member"
                                                          : keep_possible_targets(plan_, procedure);
        if (!why.empty()) problems_.add(one.at, "procedure \"" + one.name + "\": " + why);
        if (!plan_.cluster.roles.empty())
            procedure.takes_role = covers_role(plan_, procedure, scenario::role_leader);
    }
}

void SettingsReader::read_target(ObjectReader& fields, Procedure& called) {
    const JsonValue* given = fields.any("nodes");
    called.actions[0].after_fault = fields.optional_string("after").value_or("");
    if (given != nullptr && given->text == "source") {
        if (called.actions[0].after_fault.empty() || !called.any_target) {
            return fields.complain(
                "nodes", R"("source" needs "after", and a call that works on any target)");
        }
        for (OperatorAction& action : called.actions)
            action.role = scenario::event_source;
        return;
    }
    if (const auto word = leader_or_follower(plan_.cluster, given != nullptr ? given->text : "")) {
        if (scenario::is_role(*word) ? !called.takes_role : !covers_role(plan_, called, *word)) {
            return fields.complain(
                "nodes", "must be an id, since the procedure names nodes, retires one, or changes "
                         "a root or user");
        }
        for (OperatorAction& action : called.actions)
            action.role = word;
        return;
    }
    const std::vector<std::uint32_t> nodes =
        ids(fields, "nodes").value_or(std::vector{called.nodes.at(0)});
    if (nodes.size() != 1)
        return fields.complain("nodes", R"(must be one id, "leader" or "follower")");
    if (std::ranges::count(called.nodes, nodes[0]) == 0)
        fields.complain("nodes", "is no possible target of the procedure");
    for (OperatorAction& action : called.actions)
        set_target(action, nodes[0]);
}

// The starts of the result count from `start`.
std::vector<OperatorAction> SettingsReader::read_calls(ObjectReader& fields, std::uint64_t start) {
    const std::uint64_t steps = plan_.scenario.steps;
    Procedure called;
    if (fields.require_string("type") == "stop") {
        called = read_stop(fields, start, plan_.scenario);
        if (fields.any("nodes") == nullptr) fields.complain("nodes", "is missing");
    } else if (const auto found = plan_.cluster.procedures.find(fields.require_string("of"));
               found != plan_.cluster.procedures.end()) {
        called = found->second;
    } else {
        fields.complain("of", "must name one of cluster.procedures");
    }
    if (called.actions.empty() || called.nodes.empty()) return {};
    read_target(fields, called);
    called.actions[0].call_size = called.actions.size();
    const std::uint64_t every = fields.optional_u64("every", 1, steps).value_or(0);
    const std::uint64_t times =
        fields.optional_u64("times", 1, actions_max).value_or(every > 0 ? UINT64_MAX : 1);
    if (times > 1 && every == 0) fields.complain("times", R"(needs "every")");
    if (every > 0 && !called.actions[0].after_fault.empty())
        fields.complain("after", R"(excludes "every")");
    fields.finish();
    std::vector<OperatorAction> all;
    for (std::uint64_t call = 0;
         call < times && start + call * every < steps && all.size() <= actions_max; ++call) {
        for (OperatorAction action : called.actions) {
            action.start = std::min(action.start + call * every, steps - start);
            action.repetition = call > 0;
            all.push_back(std::move(action));
        }
    }
    return all;
}

void SettingsReader::check_roles(const JsonValue& root) {
    for (const OperatorAction& action : plan_.cluster.actions) {
        if (action.call_size == 0 || action.repetition) continue;
        const JsonPosition at = root.find("cluster")->find("actions")->children.at(*action.item).at;
        const auto is_awaited = [&action](const JsonValue& fault) {
            return fault.find("name") != nullptr && fault.find("name")->text == action.after_fault;
        };
        const JsonValue* faults = root.find("faults");
        if (!action.after_fault.empty() &&
            (faults == nullptr || std::ranges::none_of(faults->children, is_awaited)))
            problems_.add(at, R"("after" is not the "name" of a fault)");
        if (!action.role || action.role == scenario::event_source) continue;
        if (const std::string why = selector_problem(plan_.cluster, {*action.role}); !why.empty()) {
            problems_.add(at, "the action " + why);
            continue;
        }
        if (!plan_.cluster.status)
            problems_.add(at, R"(the action must find the leader, which takes "status": true)");
        if (action.role == scenario::role_follower && plan_.scenario.nodes < 2)
            problems_.add(at, "a cluster of 1 node has no follower");
    }
}

} // namespace promtact::chaos
