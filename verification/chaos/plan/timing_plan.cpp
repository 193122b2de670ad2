// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/durations.hpp>
#include <promtact/base/text.hpp>
#include <promtact/scenario/kernel.hpp>

#include "cue_internal.hpp"
#include "roles_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::array<std::string_view, 11> event_names{"log",    "create", "write", "rename",
                                                       "unlink", "sync",   "ready", "leader",
                                                       "end",    "fsync",  "begin"};
constexpr std::uint64_t occurrences_max = 10'000;
constexpr std::uint64_t timing_max_ns = 86'400'000'000'000;
constexpr std::size_t match_bytes_max = 1024;

class TimingReader {
  public:
    TimingReader(const JsonValue& value, const Fault& fault, JsonProblems& problems, Plan& plan)
        : value_(value), fault_(fault), problems_(problems), plan_(plan), fields_(value, problems) {
    }

    Timing read() {
        Timing timing{.name = fields_.optional_string("name").value_or("")};
        if (const JsonValue* on = fields_.optional_object("on")) timing.on = read_trigger(*on);
        timing.length_ns = positive_duration("for");
        timing.every_ns = positive_duration("every");
        const auto times = fields_.optional_u64("times", 1, occurrences_max);
        timing.times = times ? *times : default_times(timing);
        const bool instant = fault_.kind == FaultKind::restart || fault_.kind == FaultKind::clock;
        if (timing.times > 1 && timing.length_ns == 0 && !instant)
            fields_.complain("for", "is missing: the length of each occurrence, such as \"300ms\"");
        if (timing.times > 1 && !timing.on && timing.every_ns == 0)
            fields_.complain("times", R"(needs "every" or "on")");
        if (timing.every_ns > 0 && timing.every_ns <= timing.length_ns)
            fields_.complain("every", "must be longer than \"for\"");
        if (scenario::names_source(fault_) && value_.find("on") == nullptr)
            fields_.complain("on", "is missing: \"source\" is the node of an event");
        return timing;
    }

  private:
    // A number of steps, or a text such as "25ms".
    std::optional<std::uint64_t> duration(ObjectReader& fields, std::string_view name) const {
        const JsonValue* value = fields.any(name);
        if (value == nullptr) return std::nullopt;
        const std::uint64_t tick = std::max<std::uint64_t>(plan_.scenario.tick_ns, 1);
        if (value->kind == JsonKind::integer && !value->negative &&
            value->integer <= timing_max_ns / tick) {
            return value->integer * tick;
        }
        const auto parsed = parse_duration(value->text);
        if (value->kind == JsonKind::text && parsed && *parsed <= std::chrono::hours(24))
            return static_cast<std::uint64_t>(parsed->count());
        fields.complain(
            name, "must be a number of steps or a duration such as \"25ms\", up to 24h");
        return std::nullopt;
    }

    std::uint64_t positive_duration(std::string_view name) {
        const std::optional<std::uint64_t> ns = duration(fields_, name);
        if (ns == 0) fields_.complain(name, "must be longer than 0");
        return ns.value_or(0);
    }

    // With "every", as many as the window holds.
    std::uint64_t default_times(const Timing& timing) {
        if (timing.every_ns == 0) return 1;
        const Scenario& scenario = plan_.scenario;
        const std::uint64_t last = std::min(fault_.end.value(), scenario.steps);
        const std::uint64_t steps = last - std::min(fault_.start.value(), last);
        const std::uint64_t tick = std::max<std::uint64_t>(scenario.tick_ns, 1);
        const std::uint64_t window_ns = std::min(steps, timing_max_ns / tick) * tick;
        const std::uint64_t times = (window_ns + timing.every_ns - 1) / timing.every_ns;
        if (times > occurrences_max) fields_.complain("every", "makes more than 10000 occurrences");
        return std::clamp<std::uint64_t>(times, 1, occurrences_max);
    }

    std::optional<Trigger> read_trigger(const JsonValue& value) {
        ObjectReader fields(value, problems_);
        const std::string name = fields.require_string("event");
        const auto* const known = std::ranges::find(event_names, name);
        if (known == event_names.end()) {
            if (value.find("event") != nullptr)
                fields.complain("event", "must be one of " + strings::joined(event_names));
            return std::nullopt;
        }
        Trigger on{.kind = static_cast<EventKind>(known - event_names.begin())};
        if (is_named_event(on.kind)) {
            on.match = fields.require_string("of");
        } else if (on.kind == EventKind::log || is_file_event(on.kind)) {
            on.match = read_match(fields, on.kind);
        }
        if (!is_named_event(on.kind)) on.nodes = read_nodes(fields);
        on.skip = fields.optional_u64("skip", 0, 1'000'000).value_or(0);
        on.delay_ns = duration(fields, "delay").value_or(0);
        if (is_file_event(on.kind)) read_hold(fields, on);
        const std::string source = fields.optional_string("source").value_or("node");
        on.peers = source == "peers";
        if (!on.peers && source != "node")
            fields.complain("source", R"(must be "node" or "peers")");
        if (on.peers && (on.only_thread || !scenario::names_source(fault_)))
            fields.complain("source", R"(needs a fault on "source", without "only")");
        fields.finish();
        const bool by_role = scenario::needs_leader({.a = on.nodes});
        if ((by_role || on.kind == EventKind::leader) && !plan_.cluster.status)
            problems_.add(value.at, R"("on" must find the leader, which takes "status": true)");
        if (const std::string why = selector_problem(plan_.cluster, on.nodes); !why.empty())
            problems_.add(value.at, "\"on\" " + why);
        if (on.kind == EventKind::sync && !plan_.cluster.disk) plan_.cluster.disk.emplace();
        return on;
    }

    void read_hold(ObjectReader& fields, Trigger& on) {
        const std::string at = fields.optional_string("at").value_or("after");
        on.before = at == "before";
        if (!on.before && at != "after") fields.complain("at", R"(must be "before" or "after")");
        const std::optional<std::string> only = fields.optional_string("only");
        on.only_thread = only.has_value();
        if (needs_tracer(on) && !plan_.cluster.hold_calls)
            fields_.complain("on", R"(must trace file calls, which "holdCalls": false forbids)");
        if (!only) return;
        const bool own_nodes = fault_.a == std::vector{scenario::event_source} ||
                               fields.any("nodes") == nullptr || on.nodes == fault_.a;
        if (*only != "thread") {
            fields.complain("only", R"(must be "thread")");
        } else if (value_.find("type")->text != "pause") {
            fields.complain("only", R"(is for a "pause")");
        } else if (on.delay_ns > 0 || value_.find("process") != nullptr) {
            fields.complain("only", R"(excludes "delay" and "process")");
        } else if (!own_nodes) {
            fields.complain("only", R"(pauses the caller, so the fault's "nodes" is "source")");
        }
    }

    std::string read_match(ObjectReader& fields, EventKind kind) {
        const bool log = kind == EventKind::log;
        std::string match =
            log ? fields.require_string("match") : fields.optional_string("match").value_or("");
        if (!log && match.starts_with("{data}/")) match.erase(0, 7);
        if (match.size() > match_bytes_max) fields.complain("match", "exceeds 1024 bytes");
        if (log && match.find('\n') != std::string::npos)
            fields.complain("match", "must be a part of one line");
        const auto lists = [](const NodeSettings& one) { return !one.volumes.empty(); };
        const bool volumes =
            plan_.cluster.has_roots || std::ranges::any_of(plan_.cluster.settings, lists);
        if (!log && match.starts_with('/') && !volumes)
            fields.complain("match", "must be relative to {data}");
        return match;
    }

    // By default, the nodes that the fault is about.
    std::vector<NodeId> read_nodes(ObjectReader& fields) {
        const JsonValue* value = fields.any("nodes");
        if (value == nullptr) {
            const auto is_vague = [this](NodeId node) {
                const std::optional<RoleSelector> selector = selector_of(plan_.cluster, node);
                return selector ? selector->part == RolePart::others
                                : node >= scenario::role_others;
            };
            const std::vector<NodeId>& own = value_.find("port") != nullptr ? fault_.b : fault_.a;
            const bool any = scenario::names_source(fault_) || std::ranges::any_of(own, is_vague);
            return any ? std::vector<NodeId>{} : own;
        }
        std::vector<NodeId> nodes;
        if (value->text == "all") return nodes;
        const bool list = value->kind == JsonKind::array && !value->children.empty();
        for (const JsonValue& item : list ? value->children : std::vector{*value}) {
            const bool id = item.kind == JsonKind::integer && !item.negative && item.integer >= 1 &&
                            item.integer <= plan_.scenario.nodes;
            const auto role = std::ranges::find(plan_.cluster.roles, item.text, &NodeRole::name);
            if (id) {
                nodes.emplace_back(static_cast<std::uint32_t>(item.integer));
            } else if (const auto word = leader_or_follower(plan_.cluster, item.text)) {
                nodes.push_back(*word);
            } else if (role != plan_.cluster.roles.end()) {
                for (const std::uint32_t node : role->nodes)
                    nodes.emplace_back(node);
            } else {
                problems_.add(
                    item.at,
                    "\"nodes\" takes ids from 1 to " + std::to_string(plan_.scenario.nodes) +
                        (plan_.cluster.roles.empty() ? "" : ", ROLE, ROLE:leader, ROLE:follower") +
                        R"(, "leader", "follower" or "all")");
            }
        }
        return nodes;
    }

    const JsonValue& value_;
    const Fault& fault_;
    JsonProblems& problems_;
    Plan& plan_;
    ObjectReader fields_; // the scenario's reader has reported unknown fields
};

// A fault that waits for an end which cannot come would only show as `vacuous`, after a whole run.
void check_names(const JsonValue& faults, JsonProblems& problems, const Plan& plan) {
    const Timing of_action;
    std::map<std::string, const Timing*> named;
    for (const OperatorAction& action : plan.cluster.actions)
        if (!action.name.empty()) named.emplace(action.name, &of_action);
    for (const auto& [id, timing] : plan.timings) {
        if (timing.name.empty() || named.emplace(timing.name, &timing).second) continue;
        problems.add(faults.children[id].find("name")->at, "\"name\" is used twice");
    }
    const auto awaited = [](const Timing& timing) {
        return timing.on && is_named_event(timing.on->kind) ? &timing.on->match : nullptr;
    };
    for (const auto& [id, timing] : plan.timings) {
        const std::string* name = awaited(timing);
        if (name == nullptr) continue;
        const JsonPosition at = faults.children[id].find("on")->at;
        if (!named.contains(*name)) {
            problems.add(at, "\"of\" is not the \"name\" of a fault or an action");
            continue;
        }
        std::size_t hops = 0;
        for (; name != nullptr && named.contains(*name) && hops <= named.size(); ++hops)
            name = awaited(*named.at(*name));
        if (hops > named.size())
            problems.add(at, "\"of\" leads to faults that wait for each other");
    }
}

} // namespace

std::string_view to_string(EventKind kind) noexcept {
    return event_names[static_cast<std::size_t>(kind)];
}

void read_timings(const JsonValue& root, JsonProblems& problems, Plan& plan) {
    const JsonValue* faults = root.find("faults");
    if (faults == nullptr) return;
    for (std::uint32_t id = 0; id < plan.scenario.faults.size(); ++id) {
        TimingReader reader(faults->children.at(id), plan.scenario.faults[id], problems, plan);
        plan.timings[id] = reader.read();
    }
    if (problems.empty()) check_names(*faults, problems, plan);
}

} // namespace promtact::chaos
