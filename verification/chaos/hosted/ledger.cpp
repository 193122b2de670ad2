// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>

#include "control_internal.hpp"
#include "ledger_internal.hpp"
#include "records/violations_internal.hpp"

namespace promtact::chaos::hosted {

std::string lists_text(JsonValue value) {
    if (value.kind == JsonKind::null) return "[]";
    for (JsonValue& step : value.children) {
        if (step.children.size() == 3 && step.children[2].kind == JsonKind::null)
            step.children[2].kind = JsonKind::array;
    }
    return json_line(value, JsonStyle::sorted);
}

void Ledger::violate(std::uint32_t node, const std::string& property, const std::string& message) {
    Violation one{ViolationKind::program, property, message.substr(0, violation_bytes_max), node};
    if (violations_.size() < violations_max && !has_violation(violations_, one))
        violations_.push_back(std::move(one));
}

std::uint64_t Ledger::add_request(const Query& query) {
    requests_.push_back({query.f, query.updates});
    return requests_.size();
}

Result<void> Ledger::note_answer(std::uint32_t node, const JsonValue& effect) {
    const std::uint64_t id = field(effect, "request").integer;
    if (id == 0 || id > requests_.size())
        return Error{Errc::format, 0, format_text("no node has received a request {}", id)};
    Request& request = requests_[id - 1];
    const std::string& kind = field(effect, "do").text;
    const JsonValue& value = field(effect, "value");
    if (kind == "reply_unknown" || (kind == "reject" && !request.updates)) return {};
    std::string outcome = "acknowledged it";
    if (!request.updates) {
        outcome = std::to_string(std::hash<std::string>{}(lists_text(value)));
    } else if (kind == "reject" || (request.f == "cas" && !value.truth)) {
        outcome = "said that it had no effect";
    } else if (request.f == "txn") {
        outcome += " with " + lists_text(value);
    }
    if (request.first.node == 0) request.first = {node, outcome};
    if (request.first.value == outcome) return {};
    later_reads_ |= !request.updates;
    if (!request.updates) return {};
    violate(
        node, "a request has one outcome",
        format_text(
            "request {} ({}): node {} {}, and node {} {}", id, request.f, request.first.node,
            request.first.value, node, outcome));
    return {};
}

Result<void> Ledger::note_property(std::uint32_t node, const JsonValue& effect) {
    const std::string& kind = field(effect, "do").text;
    const std::string& name = field(effect, "name").text;
    const auto undeclared = [&name](std::string_view list) {
        return Error{
            Errc::format, 0,
            format_text(R"("{}" is not among the "{}" in the answer to hello)", name, list)};
    };
    const JsonValue* given = effect.find("count");
    const std::uint64_t count = given != nullptr ? given->integer : 1;
    if (kind == "reach") {
        if (!declared_.goals.contains(name)) return undeclared("goals");
        counts_.goals[name] += count;
        return {};
    }
    if (kind == "agree") {
        if (!declared_.invariants.contains(name)) return undeclared("invariants");
        const std::string key = json_line(field(effect, "key"), JsonStyle::sorted);
        const Claim claim{node, json_line(field(effect, "value"), JsonStyle::sorted)};
        const Claim& first = agreed_.try_emplace({name, key}, claim).first->second;
        if (first.value != claim.value) {
            violate(
                node, name,
                format_text(
                    "for key {}, node {} has {} and node {} has {}", key, first.node, first.value,
                    node, claim.value));
        }
    } else if (!field(effect, "holds").truth) {
        violate(node, name, format_text("the check failed on node {}", node));
    }
    counts_.evaluations[name] += count;
    return {};
}

void Ledger::conclude(const Scenario& scenario, Observed& report) const {
    ProgramCoverage& covered = report.program.emplace(counts_);
    for (const std::string& goal : declared_.goals)
        covered.goals.try_emplace(goal);
    covered.simulator_only = declared_.unchecked;
    if (later_reads_)
        covered.simulator_only.emplace_back("second answers to reads, some with another result");
    for (const std::string& name : declared_.invariants) {
        const auto next = agreed_.lower_bound({name, ""});
        if (next == agreed_.end() || next->first.first != name)
            report.miss({name, format_text(R"(no node had an "agree" for "{}")", name), true});
    }
    for (const std::string& goal : scenario.expect.goals) {
        if (covered.goals.at(goal) == 0)
            report.miss({goal, format_text("the goal \"{}\" was not reached", goal), true});
    }
    if (!scenario.workload && covered.evaluations.empty() && declared_.eventually.empty())
        report.miss({"workload", "there is no workload, and the program checked no property"});
}

} // namespace promtact::chaos::hosted
