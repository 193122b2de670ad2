// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <promtact/base/durations.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/scenario/read_scenario.hpp>

#include "chaos/plan/cue_internal.hpp"
#include "schedule_internal.hpp"

namespace promtact::chaos {
namespace {

// Leaves out what is empty or 0.
struct ItemObject {
    const Item& item;
    JsonValue json{.kind = JsonKind::object};

    void text(const std::string& name, std::string_view value) {
        if (!value.empty()) put(json, name, json_of(std::string(value)));
    }
    void number(const std::string& name, std::uint64_t value) {
        if (value > 0) put(json, name, json_of(value));
    }
    void duration(const std::string& name, std::uint64_t ns) {
        if (ns > 0) text(name, format_duration(std::chrono::nanoseconds(ns)));
    }
    void nodes(const std::string& name, const std::vector<NodeId>& ids) {
        JsonValue list{.kind = JsonKind::array};
        for (const NodeId id : ids) {
            const bool of_role = !item.role.empty() && scenario::needs_leader({.a = {id}});
            const std::string word = (of_role ? item.role + ":" : "") + scenario::host_word(id);
            list.children.push_back(id.value() > nodes_max ? json_of(word) : json_of(id.value()));
        }
        if (!ids.empty()) put(json, name, ids.size() == 1 ? list.children[0] : list);
    }
};

JsonValue trigger_json(const Item& item, const Trigger& on) {
    ItemObject out{item};
    out.text("event", to_string(on.kind));
    out.text(is_named_event(on.kind) ? "of" : "match", on.match);
    if (!is_named_event(on.kind) && !scenario::names_source(item.fault)) out.text("nodes", "all");
    out.nodes("nodes", on.nodes);
    out.number("skip", on.skip);
    out.duration("delay", on.delay_ns);
    if (on.before) out.text("at", "before");
    if (on.only_thread) out.text("only", "thread");
    if (on.peers) out.text("source", "peers");
    return out.json;
}

void write_item_detail(ItemObject& out, const FaultDetail& detail) {
    out.text("type", std::array{"dns", "port", "cpu"}.at(detail.index()));
    out.nodes("nodes", out.item.fault.a);
    if (const auto* dns = std::get_if<DnsFault>(&detail)) {
        out.text("mode", std::array{"fail", "missing", "hang"}.at(std::size_t(dns->mode)));
    } else if (const auto* port = std::get_if<PortFault>(&detail)) {
        out.number("port", port->port);
        out.text("mode", port->reject ? "reject" : "drop");
    } else {
        out.number("share", std::get<CpuFault>(detail).share.value);
    }
}

// The simulator's writer knows the parameters, and what the two lists of nodes are called.
void write_item_fault(ItemObject& out, const Item& item) {
    if (scenario::is_quiet(item.fault)) return out.text("type", "quiet");
    if (item.detail) return write_item_detail(out, *item.detail);
    Fault plain{.kind = item.fault.kind, .a = item.fault.a, .b = item.fault.b};
    if (item.disk != DiskAction::stall) plain.params = item.fault.params;
    const Result<JsonValue> root = read_json(scenario::write_scenario({.faults = {plain}}), "");
    const JsonValue& fields = root->find("faults")->children.at(0);
    PROMTACT_ASSERT(!plain.a.empty());
    out.json = fields;
    out.nodes(fields.children.at(1).name, plain.a);
    if (!plain.b.empty()) out.nodes(fields.children.at(2).name, plain.b);
    if (item.disk == DiskAction::power) out.text("type", "power");
    if (item.disk == DiskAction::stall) out.text("fault", "stall");
    out.text("process", item.process);
}

JsonValue item_json(const Item& item, bool named) {
    ItemObject out{item};
    if (item.written) {
        out.json = *item.written;
    } else if (item.connection) {
        out.text("type", "connection");
        out.text("mode", to_string(item.connection->mode));
        put(out.json, "command", json_of(item.connection->command.value_or("")));
        put(out.json, "wholeName", json_true());
        out.number("occurrence", item.connection->request);
        out.number("bytes", item.connection->bytes);
        if (item.connection->after_begin) put(out.json, "afterBegin", json_true());
    } else if (item.is_action()) {
        out.text("type", item.form == ItemForm::stop ? "stop" : "procedure");
        out.text("of", item.procedure);
        out.nodes("nodes", item.fault.a);
        out.text("after", item.awaited());
        out.number("every", item.every);
    } else {
        write_item_fault(out, item);
        if (item.timing.on) put(out.json, "on", trigger_json(item, *item.timing.on));
        out.duration("for", item.timing.length_ns);
        out.duration("every", item.timing.every_ns);
        if (item.timing.times > 1) out.number("times", item.timing.times);
    }
    put(out.json, "start", json_of(item.fault.start.value()));
    if (item.fault.end != end_of_run) out.number("end", item.fault.end.value());
    if (named) out.text("name", item.timing.name);
    return out.json;
}

} // namespace

std::string_view Item::awaited() const {
    if (!timing.on || !is_named_event(timing.on->kind)) return {};
    return timing.on->match;
}

void Item::move_to(std::uint64_t step) {
    PROMTACT_ASSERT(slot_end > slot_begin);
    if (is_action() || awaited().empty())
        fault.start = Step(fault.start.value() + step - slot_begin);
    if (fault.end != end_of_run) fault.end = Step(fault.end.value() + step - slot_begin);
    slot_end = slot_end + step - slot_begin;
    slot_begin = step;
}

std::uint64_t Schedule::end() const {
    return items.empty() ? 0 : std::ranges::max_element(items, {}, &Item::slot_end)->slot_end;
}

std::vector<JsonValue> Schedule::to_json(bool actions) const {
    std::vector<JsonValue> all;
    for (const Item& item : items) {
        const bool named = std::ranges::count(items, item.timing.name, &Item::awaited) > 0;
        if (item.is_action() == actions) all.push_back(item_json(item, named));
    }
    return all;
}

std::vector<std::string> Schedule::to_lines(bool actions) const {
    std::vector<std::string> lines;
    for (const JsonValue& item : to_json(actions))
        lines.push_back(json_line(item, JsonStyle::readable));
    return lines;
}

} // namespace promtact::chaos
