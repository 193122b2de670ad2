// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/consistency/operators.hpp>

#include "consistency/findings_internal.hpp"

namespace promtact::consistency {
namespace {

std::string nodes_text(const NodeSet& nodes) {
    std::string text = "[";
    for (const std::uint32_t node : nodes)
        text.append(text.size() > 1 ? "," : "").append(std::to_string(node));
    return text + "]";
}

} // namespace

bool changes_members(std::string_view operation) {
    return operation == "add" || operation == "remove";
}

bool has_target(std::string_view operation, std::size_t members, std::uint32_t nodes) {
    if (operation == "add") return members < nodes;
    // Only a scenario that names the node removes one of 2.
    if (operation == "remove") return members > 2;
    return operation != "transfer" || members > 1;
}

NodeSet possible_targets(std::string_view operation, const Roster& roster) {
    if (!has_target(operation, roster.members.size(), roster.nodes)) return {};
    NodeSet targets;
    if (operation != "add") {
        targets = roster.members;
        if (operation == "transfer") targets.erase(roster.leader);
        return targets;
    }
    const bool any_new = roster.ever_members.size() < roster.nodes;
    for (std::uint32_t node = 1; node <= roster.nodes; ++node)
        if (!(any_new ? roster.ever_members : roster.members).contains(node)) targets.insert(node);
    return targets;
}

OperatorLedger::OperatorLedger(NodeSet members) : members_(std::move(members)) {}

void OperatorLedger::postponed(std::size_t index, std::string_view operation, std::uint64_t step) {
    if (postponed_.contains(index)) return;
    postponed_[index] = {
        step, detail::concat(
                  {"\"", operation, "\" has been neither accepted nor declined since step ",
                   std::to_string(step)})};
}

void OperatorLedger::accepted(const Acceptance& one) {
    // The program may not report its leaders.
    if (one.operation == "transfer") network_failed();
    if (!changes_members(one.operation)) return;
    for (const std::uint32_t target : one.targets)
        changes_[target] = one;
    drop_finished();
}

bool OperatorLedger::report(std::uint32_t node, const NodeSet& members, std::uint64_t version) {
    PROMTACT_ASSERT(!members.empty());
    const auto [known, added] = versions_.try_emplace(version, Reported{node, members});
    if (const Reported& first = known->second; first.members != members && conflict_.empty()) {
        conflict_ = detail::concat(
            {"for version ", std::to_string(version), ", node ", std::to_string(first.node),
             " has the members ", nodes_text(first.members), " and node ", std::to_string(node),
             " has ", nodes_text(members)});
    }
    if (!added || version != versions_.rbegin()->first) return false;
    members_ = members;
    drop_finished();
    return true;
}

void OperatorLedger::drop_finished() {
    std::erase_if(changes_, [this](const auto& one) {
        return members_.contains(one.first) == (one.second.operation == "add") ||
               !members_.contains(one.second.node);
    });
}

void OperatorLedger::crashed(std::uint32_t node) {
    std::erase_if(changes_, [node](const auto& one) { return one.second.node == node; });
    network_failed();
}

void OperatorLedger::network_failed() {
    std::erase_if(changes_, [](const auto& one) { return !one.second.leads; });
}

std::optional<OperatorLedger::Unfinished> OperatorLedger::unfinished() const {
    std::optional<Unfinished> oldest;
    for (const auto& [target, change] : changes_) {
        if (!has_reports() || (oldest && oldest->since <= change.step)) continue;
        oldest = {
            change.step,
            detail::concat(
                {"node ", std::to_string(change.node), " accepted \"", change.operation, " ",
                 std::to_string(target), "\" at step ", std::to_string(change.step),
                 ", and the members are still ", nodes_text(members_)}),
            true};
    }
    for (const auto& [index, one] : postponed_)
        if (!oldest || one.since < oldest->since) oldest = one;
    return oldest;
}

} // namespace promtact::consistency
