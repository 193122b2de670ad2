// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>

#include <promtact/scenario/roles.hpp>

#include "fault_fields_internal.hpp"

namespace promtact::scenario {

void add_node(
    const JsonValue& item, const FaultContext& context, std::vector<NodeId>& nodes,
    JsonProblems& problems) {
    const std::uint64_t limit = context.nodes > 0 ? context.nodes : nodes_max;
    if (const auto role = role_from(item.text)) {
        if (!context.roles) {
            return problems.add(
                item.at, "\"" + item.text + "\" works only in faults; give a node id here");
        }
        if (std::find(nodes.begin(), nodes.end(), *role) != nodes.end())
            return problems.add(item.at, "\"" + item.text + "\" is named twice");
        return nodes.push_back(*role);
    }
    if (context.roles && item.kind == JsonKind::text)
        return problems.add(item.at, R"(a node is a number, "leader", "follower" or "others")");
    if (item.kind != JsonKind::integer) {
        return problems.add(
            item.at, "a node is a whole number, not " + std::string(to_string(item.kind)));
    }
    if (item.negative || item.integer < 1 || item.integer > limit) {
        return problems.add(
            item.at, "node " + std::string(item.negative ? "-" : "") +
                         std::to_string(item.integer) + " is outside 1.." + std::to_string(limit));
    }
    const NodeId node(static_cast<std::uint32_t>(item.integer));
    if (std::find(nodes.begin(), nodes.end(), node) != nodes.end())
        return problems.add(item.at, "node " + std::to_string(item.integer) + " is named twice");
    nodes.push_back(node);
}

Operation
read_operation(const JsonValue& value, const FaultContext& context, JsonProblems& problems) {
    ObjectReader object(value, problems);
    Operation operation{.line = value.at.line, .column = value.at.column};
    operation.word = object.require_string("do");
    if (const JsonValue* nodes = object.any("nodes")) {
        if (nodes->kind == JsonKind::array) {
            if (nodes->children.empty())
                object.complain("nodes", "names nobody; leave it out to let the protocol choose");
            for (const JsonValue& item : nodes->children)
                add_node(item, context, operation.nodes, problems);
        } else {
            add_node(*nodes, context, operation.nodes, problems);
        }
    }
    operation.start = Step(object.optional_u64("start", 0, steps_limit).value_or(0));
    if (const auto end = object.optional_u64("end", 1, steps_limit)) operation.end = Step(*end);
    operation.every = {object.optional_u64("every", 0, steps_limit).value_or(0)};
    if (operation.end <= operation.start) object.complain("end", "must be after start");
    if (context.steps > 0 && operation.start.value() > context.steps) {
        object.complain(
            "start",
            "is after the end of the run, which has " + std::to_string(context.steps) + " steps");
    }
    object.finish();
    return operation;
}

} // namespace promtact::scenario
