// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.hpp>
#include <promtact/base/text.hpp>
#include <promtact/consistency/operators.hpp>

#include "consistency/findings_internal.hpp"

namespace promtact::consistency {
namespace {

std::string nodes_text(const NodeSet& nodes) {
    return '[' + strings::joined(nodes, ",") + ']';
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

std::uint32_t one_of(const NodeSet& nodes, std::uint64_t turn) {
    return *std::next(nodes.begin(), static_cast<std::ptrdiff_t>(turn % nodes.size()));
}

} // namespace

bool changes_members(std::string_view operation) {
    return operation == "add" || operation == "remove";
}

bool goes_to_leader(std::string_view operation) {
    return changes_members(operation) || operation == "transfer";
}

void draw_operations(
    Scenario& scenario, const std::vector<std::string>& names, std::size_t members,
    std::uint64_t count_max) {
    const ChoiceStream choices(scenario.seed, user_purpose(9), 0);
    std::uint64_t draws = 0;
    const auto between = [&](std::uint64_t low, std::uint64_t high) {
        return choices.between({draws++}, low, high);
    };
    // Drawn faults end at 4/5 of the run, and an operation may have to wait for that.
    const std::uint64_t last = std::max<std::uint64_t>(scenario.steps * 3 / 5, 1);
    std::vector<std::uint64_t> starts;
    for (std::uint64_t left = between(1, count_max); left > 0; --left) {
        const bool overlaps = !starts.empty() && between(1, 3) == 1;
        starts.push_back(
            overlaps ? std::min(last, starts.back() + between(0, 10)) : between(1, last));
    }
    std::ranges::sort(starts);
    const auto count = [&members](const Operation& operation) {
        const std::size_t targets = std::max<std::size_t>(operation.nodes.size(), 1);
        if (operation.word == "add") members += targets;
        if (operation.word == "remove") members -= std::min(members, targets);
    };
    std::ranges::for_each(scenario.operations, count);
    for (const std::uint64_t start : starts) {
        std::vector<std::string> possible = names;
        std::erase_if(
            possible, [&](auto& name) { return !has_target(name, members, scenario.nodes); });
        if (possible.empty()) return;
        scenario.operations.push_back(
            {.word = possible[between(0, possible.size() - 1)], .start = Step(start)});
        count(scenario.operations.back());
    }
}

void OperationAttempt::choose(
    const Operation& operation, bool to_leader, std::uint64_t seed, Roster roster) {
    // An operation that names no node moves on to another target after so many offers.
    constexpr std::uint64_t offers_per_target = 16;
    const ChoiceStream choices(seed, user_purpose(10), operation.start.value());
    const std::uint64_t tries = tries_++;
    if (roster.leader == 0)
        roster.leader = one_of(roster.members, choices.between({0}, 0, UINT32_MAX) + tries);
    receivers_.clear();
    targets_ = operation.nodes;
    if (targets_.empty()) {
        const NodeSet possible = possible_targets(operation.word, roster);
        if (possible.empty()) return;
        targets_.emplace_back(
            one_of(possible, choices.between({1}, 0, UINT32_MAX) + tries / offers_per_target));
    }
    for (const NodeId target : targets_)
        receivers_[to_leader ? roster.leader : target.value()] = Decision::later;
}

NodeSet OperationAttempt::offer(
    const Operation& operation, bool to_leader, std::uint64_t seed, Roster roster,
    const NodeSet& running) {
    if (std::ranges::all_of(receivers_, [](auto& one) { return one.second == Decision::later; }))
        choose(operation, to_leader, seed, std::move(roster));
    NodeSet asked;
    for (auto& [node, decision] : receivers_) {
        if (decision != Decision::later || !running.contains(node)) continue;
        decision.reset();
        asked.insert(node);
    }
    return asked;
}

void OperationAttempt::settle(std::uint32_t node, Decision decision) {
    const auto receiver = receivers_.find(node);
    if (receiver != receivers_.end() && !receiver->second) receiver->second = decision;
}

bool OperationAttempt::awaits(const NodeSet& nodes) const {
    return std::ranges::any_of(receivers_, [&nodes](const auto& one) {
        return nodes.contains(one.first) && one.second <= Decision::later;
    });
}

Decision OperationAttempt::outcome() const {
    Decision all = Decision::later;
    for (const auto& [node, decision] : receivers_) {
        if (decision <= Decision::later) return Decision::later;
        all = std::max(all, *decision);
    }
    return all;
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
