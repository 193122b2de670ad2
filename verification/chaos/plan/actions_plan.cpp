// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads cluster.actions, and refuses a sequence that no run could complete.
#include <algorithm>
#include <array>
#include <utility>

#include <promtact/base/durations.hpp>

#include "roles_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace action_plan {
namespace {

constexpr std::array<std::string_view, 6> kind_names{"run",     "start", "stop",
                                                     "restart", "wipe",  "retire"};

// Follows each node through the actions.
class Rehearsal {
  public:
    Rehearsal(const Plan& plan, std::vector<OperatorAction>& actions)
        : cluster_(plan.cluster), nodes_(plan.scenario.nodes) {
        std::vector<bool> seen(nodes_.size());
        for (OperatorAction& action : actions) {
            if (action.kind == ActionKind::run || action.role || seen[action.node - 1]) continue;
            seen[action.node - 1] = true;
            action.first_start |= action.kind == ActionKind::start;
            if (action.first_start) nodes_[action.node - 1] = {State::stopped, false};
        }
    }

    [[nodiscard]] bool any_has_data() const { return std::ranges::any_of(nodes_, &Node::has_data); }

    // These return what is wrong, or an empty string.
    std::string perform(OperatorAction& action) {
        if (action.role && action.call_size > 0) {
            stand_in_ = first_running(*action.role);
            if (stand_in_ == 0) return "no node is running";
        }
        if (action.role) set_target(action, stand_in_);
        if (action.kind == ActionKind::run) return allow_exits(action);
        Node& node = nodes_[action.node - 1];
        const std::string name = "node " + std::to_string(action.node);
        const bool up = node.state == State::up || node.state == State::may_exit;
        const bool wipe = action.kind == ActionKind::wipe;
        if (node.state == State::retired && !wipe) return name + " has been retired";
        if (action.kind == ActionKind::start && up) return name + " is running; use \"restart\"";
        if (!up && (action.kind == ActionKind::stop || action.kind == ActionKind::restart))
            return name + " is not running";
        action.starts =
            action.kind == ActionKind::start || action.kind == ActionKind::restart || (wipe && up);
        if (action.changes && !action.starts)
            return name + " is not running and stays so; give the new settings to its \"start\"";
        if (action.kind == ActionKind::stop) node.state = State::stopped;
        if (action.kind == ActionKind::retire) node.state = State::retired;
        if (wipe || action.kind == ActionKind::retire) node.has_data = false;
        const bool last = !any_has_data() || (wipe && role_lost_data(action.node));
        if (action.starts) node = {};
        if (!last) return {};
        return name + " has the only copy of the data, whose loss would not be the server's fault";
    }

    [[nodiscard]] std::string unfinished() const {
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            const std::string name = "node " + std::to_string(i + 1);
            if (nodes_[i].state == State::stopped)
                return "leaves " + name + R"( stopped; add a "start" or a "retire")";
            if (nodes_[i].state == State::may_exit) {
                return "lets " + name +
                       R"( exit; follow that with a "retire", "wipe" or "restart")";
            }
        }
        return {};
    }

  private:
    enum class State : std::uint8_t { up, may_exit, stopped, retired };
    struct Node {
        State state = State::up;
        bool has_data = true;
    };

    [[nodiscard]] std::uint32_t first_running(NodeId word) const {
        for (std::uint32_t id = 1; id <= nodes_.size(); ++id)
            if (nodes_[id - 1].state == State::up && may_select(cluster_, {word}, id)) return id;
        return 0;
    }

    // Another role has other data. A proxy has none, nor has a role that the service does not need.
    [[nodiscard]] bool role_lost_data(std::uint32_t node) const {
        const NodeRole* role = role_of(cluster_, node);
        const auto has_data = [this](std::uint32_t id) { return nodes_[id - 1].has_data; };
        return role != nullptr && !role->proxy && role->quorum != 0U &&
               std::ranges::none_of(role->nodes, has_data);
    }

    std::string allow_exits(const OperatorAction& action) {
        for (const std::uint32_t id : action.may_exit) {
            State& state = nodes_[id - 1].state;
            if (state == State::stopped || state == State::retired)
                return "node " + std::to_string(id) + " of \"mayExit\" is not running";
            state = State::may_exit;
        }
        return {};
    }

    const Cluster& cluster_;
    std::vector<Node> nodes_;
    std::uint32_t stand_in_ = 0;
};

// Calls that follow each other in the file take turns by their start, so that one that repeats
// does not hold up the next.
void interleave_calls(std::vector<OperatorAction>& actions) {
    for (auto next = actions.begin(); next != actions.end();) {
        auto out = next;
        std::multimap<std::uint64_t, std::vector<OperatorAction>> calls;
        while (next != actions.end() && next->call_size > 0) {
            const auto end = next + static_cast<std::ptrdiff_t>(next->call_size);
            calls.emplace(next->start, std::vector(next, end));
            next = end;
        }
        for (auto& call : calls)
            out = std::ranges::move(call.second, out).out;
        if (calls.empty()) ++next;
    }
}

} // namespace
} // namespace action_plan

std::optional<std::chrono::nanoseconds> duration_field(
    ObjectReader& fields, std::string_view name, std::chrono::nanoseconds least,
    std::chrono::nanoseconds most) {
    const std::optional<std::string> text = fields.optional_string(name);
    if (!text) return std::nullopt;
    const auto parsed = parse_duration(*text);
    if (parsed && *parsed >= least && *parsed <= most) return *parsed;
    fields.complain(
        name, parsed ? "must be between " + format_duration(least) + " and " + format_duration(most)
                     : "says " + parsed.error().context);
    return std::nullopt;
}

std::optional<ActionProblem> rehearse(const Plan& plan, std::vector<OperatorAction>& actions) {
    for (const std::uint32_t spare : spares_of(plan.cluster)) {
        const auto starts_it = [spare](const OperatorAction& one) {
            return one.kind == ActionKind::start && one.node == spare && !one.role;
        };
        if (std::ranges::any_of(actions, starts_it)) continue;
        actions.insert(
            actions.begin(),
            OperatorAction{.kind = ActionKind::retire, .node = spare, .first_start = true});
    }
    action_plan::Rehearsal rehearsal(plan, actions);
    if (!rehearsal.any_has_data())
        return ActionProblem{.text = "starts every node late; one must be there at startup"};
    for (std::size_t i = 0; i < actions.size(); ++i) {
        const std::string problem = rehearsal.perform(actions[i]);
        if (problem.empty()) continue;
        return ActionProblem{
            i, "action \"" + std::string(to_string(actions[i].kind)) + "\": " + problem};
    }
    if (std::string problem = rehearsal.unfinished(); !problem.empty())
        return ActionProblem{.text = std::move(problem)};
    return std::nullopt;
}

std::string_view to_string(ActionKind kind) noexcept {
    return action_plan::kind_names[static_cast<std::size_t>(kind)];
}

bool starts_late(const Cluster& cluster, std::uint32_t node) {
    return std::ranges::any_of(cluster.actions, [node](const OperatorAction& action) {
        return action.first_start && action.node == node;
    });
}

void change_settings(NodeSettings& all, const OperatorAction& action) {
    if (action.replaces_arguments) all.arguments.clear();
    if (action.changes) override_settings(all, *action.changes);
}

void SettingsReader::read_command_action(ObjectReader& fields, OperatorAction& action) {
    action.command = required_command(fields);
    const std::string place = fields.optional_string("on").value_or("clients");
    if (place != "clients" && place != "node")
        fields.complain("on", R"(must be "clients" or "node")");
    action.on_node = place == "node";
    action.may_fail = fields.optional_bool("mayFail").value_or(false);
    if (action.may_fail && action.retry) fields.complain("mayFail", R"(excludes "retry")");
    if (!action.procedure.empty() && !action.may_fail && !action.retry)
        fields.complain("command", R"(can meet any fault, so it needs "retry" or "mayFail")");
    const JsonValue* exits = fields.any("mayExit");
    action.target_may_exit =
        !action.procedure.empty() && exits != nullptr && exits->text == "target";
    if (action.target_may_exit) return;
    action.may_exit = ids(fields, "mayExit").value_or(std::vector<std::uint32_t>{});
}

void SettingsReader::read_changes(ObjectReader& fields, OperatorAction& action) {
    const auto given = [&fields](std::string_view name) { return fields.any(name) != nullptr; };
    NodeSettings changes{
        .command = command(fields),
        .arguments = words(fields, "args"),
        .user = user(fields),
        .environment = environment(fields),
        .files = files(fields),
        .init = action.kind == ActionKind::restart ? std::nullopt : commands(fields, "init"),
        .ready = readiness(fields),
        .root = root(fields)};
    if (!changes.command.empty() && plan_.cluster.built_in())
        fields.complain("command", R"(has no "command" in "cluster" to replace)");
    action.replaces_arguments = given("args");
    if (action.replaces_arguments || !changes.command.empty() || changes.user ||
        !changes.environment.empty() || !changes.files.empty() || changes.init || changes.ready ||
        changes.root) {
        action.changes = std::move(changes);
    }
}

// One for each of its nodes. `procedure` is empty for an item of cluster.actions.
std::vector<OperatorAction>
SettingsReader::read_action(ObjectReader& fields, const std::string& procedure) {
    using action_plan::kind_names;
    const auto* type = std::ranges::find(kind_names, fields.optional_string("type").value_or(""));
    if (type == kind_names.end()) {
        fields.complain(
            "type", procedure.empty()
                        ? "must be run, start, stop, restart, wipe, retire or procedure"
                        : "must be run, start, stop, restart, wipe or retire");
        return {};
    }
    OperatorAction action{
        .kind = static_cast<ActionKind>(type - kind_names.begin()), .procedure = procedure};
    const bool runs = action.kind == ActionKind::run;
    const bool only_stops = action.kind == ActionKind::stop || action.kind == ActionKind::retire;
    if (!only_stops) {
        action.timeout = duration_field(fields, "timeout");
        action.retry = fields.optional_bool("retry").value_or(false);
    }
    if (runs) read_command_action(fields, action);
    if (!runs && !only_stops) read_changes(fields, action);
    if (!runs && action.kind != ActionKind::start)
        action.grace = duration_field(fields, "grace", {}).value_or(action.grace);
    const auto nodes = ids(fields, "nodes");
    action.on_target = !nodes && !procedure.empty();
    if (!nodes && !action.on_target && (!runs || action.on_node))
        fields.complain("nodes", "is missing");
    fields.finish();
    std::vector<OperatorAction> each;
    for (const std::uint32_t id : nodes.value_or(std::vector<std::uint32_t>{1}))
        each.emplace_back(action).node = id;
    return each;
}

std::vector<OperatorAction> SettingsReader::read_item(const JsonValue& value) {
    if (value.kind != JsonKind::object) {
        problems_.add(value.at, "an action is an object");
        return {};
    }
    ObjectReader fields(value, problems_);
    const std::uint64_t start = fields.optional_u64("start").value_or(0);
    if (start >= plan_.scenario.steps) fields.complain("start", "is not before the end of the run");
    const std::optional<std::string> name = fields.optional_string("name");
    if (name && (name->empty() ||
                 std::ranges::count(plan_.cluster.actions, *name, &OperatorAction::name) > 0))
        fields.complain("name", "must not be empty, nor that of an earlier action");
    const JsonValue* type = value.find("type");
    const bool calls = type != nullptr && (type->text == "procedure" ||
                                           (type->text == "stop" && value.find("end") != nullptr));
    std::vector<OperatorAction> all = calls ? read_calls(fields, start) : read_action(fields, "");
    for (std::size_t i = 0; i < all.size(); ++i) {
        all[i].start += start;
        all[i].item_name = name.value_or("");
        if (i + 1 == all.size() || all[i + 1].call_size > 0) all[i].name = all[i].item_name;
    }
    return all;
}

void SettingsReader::read_actions(ObjectReader& cluster) {
    const JsonValue* list = cluster.optional_array("actions");
    std::vector<OperatorAction>& actions = plan_.cluster.actions;
    const std::size_t problems_before = problems_.total();
    for (std::size_t item = 0; list != nullptr && item < list->children.size(); ++item) {
        for (OperatorAction& action : read_item(list->children[item]))
            actions.emplace_back(std::move(action)).item = item;
        if (actions.size() > actions_max)
            return cluster.complain("actions", "has more than 1000 actions");
    }
    if (problems_.total() > problems_before) return;
    action_plan::interleave_calls(actions);
    const std::optional<ActionProblem> problem = rehearse(plan_, actions);
    if (!problem) return;
    const auto item = problem->index ? actions[*problem->index].item : std::nullopt;
    if (list == nullptr || !item) return cluster.complain("actions", problem->text);
    problems_.add(list->children[*item].at, problem->text);
}

} // namespace promtact::chaos
