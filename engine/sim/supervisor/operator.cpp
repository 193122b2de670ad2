// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>

#include "node/host_internal.hpp"
#include "operator_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr Purpose operation_purpose = user_purpose(9);
constexpr Purpose target_purpose = user_purpose(10);

} // namespace

bool goes_to_leader(const AdminOperationType& type) {
    return type.to_leader.value_or(
        type.name == add_operation || type.name == remove_operation ||
        type.name == transfer_operation);
}

void draw_operations(const NodeOptions<NodeBase>& options, Case& run, std::uint64_t count_max) {
    Scenario& scenario = run.scenario;
    Draw draw({scenario.seed, operation_purpose, 0});
    // Drawn faults end at 4/5 of the run, and an operation may have to wait for that.
    const std::uint64_t last = std::max<std::uint64_t>(scenario.steps * 3 / 5, 1);
    std::vector<std::uint64_t> starts;
    for (std::uint64_t left = draw.between(1, count_max); left > 0; --left) {
        const bool overlaps = !starts.empty() && draw.between(1, 3) == 1;
        starts.push_back(
            overlaps ? std::min(last, starts.back() + draw.between(0, 10)) : draw.between(1, last));
    }
    std::ranges::sort(starts);
    std::size_t members = initial_members(options, scenario).size();
    const auto count = [&members](const Operation& operation) {
        const std::size_t targets = std::max<std::size_t>(operation.nodes.size(), 1);
        if (operation.word == add_operation) members += targets;
        if (operation.word == remove_operation) members -= std::min(members, targets);
    };
    std::ranges::for_each(scenario.operations, count);
    for (const std::uint64_t start : starts) {
        std::vector<std::string> possible;
        for (const AdminOperationType& type : options.operations) {
            if (consistency::has_target(type.name, members, scenario.nodes))
                possible.push_back(type.name);
        }
        if (possible.empty()) return;
        scenario.operations.push_back(
            {.word = possible[draw.between(0, possible.size() - 1)], .start = Step(start)});
        count(scenario.operations.back());
    }
}

NodeId Operator::leader_or_substitute(std::uint64_t turn) const {
    const std::set<NodeId>& all = members_.all();
    NodeId found = *std::next(all.begin(), static_cast<std::ptrdiff_t>(turn % all.size()));
    std::optional<std::uint64_t> highest;
    for (const NodeId node : all) {
        const std::optional<std::uint64_t> term = cluster_.host(node).leader_term();
        if (!cluster_.runs(node) || term <= highest) continue;
        highest = term;
        found = node;
    }
    return found;
}

bool Operator::awaits_member(const Operation& operation) const {
    const auto attempt = attempts_.find(&operation);
    return attempt != attempts_.end() &&
           std::ranges::any_of(attempt->second.receivers, [this](const auto& one) {
               return members_.all().contains(one.first) &&
                      one.second.value_or(Tried::not_now) == Tried::not_now;
           });
}

void Operator::choose(
    Attempt& attempt, const Operation& operation, bool to_leader, std::uint64_t times) {
    Draw draw({cluster_.world->scenario.seed + times, target_purpose, operation.start.value()});
    const std::uint64_t tries = attempt.tries++;
    const NodeId leader = leader_or_substitute(draw.between(0, UINT32_MAX) + tries);
    attempt.receivers.clear();
    attempt.targets = operation.nodes;
    if (attempt.targets.empty()) {
        const auto possible = possible_targets(operation.word, members_.roster(leader));
        if (possible.empty()) return;
        const std::uint64_t turn =
            draw.between(0, UINT32_MAX) + tries / consistency::offers_per_target;
        attempt.targets.emplace_back(
            *std::next(possible.begin(), static_cast<std::ptrdiff_t>(turn % possible.size())));
    }
    for (const NodeId target : attempt.targets)
        attempt.receivers[to_leader ? leader : target] = Tried::not_now;
}

Tried Operator::operate(const Operation& operation, bool to_leader, std::uint64_t times) {
    Attempt& attempt = attempts_[&operation];
    const auto count = [&attempt](Tried result) {
        return std::ranges::count_if(
            attempt.receivers, [result](const auto& one) { return one.second == result; });
    };
    if (count(Tried::not_now) == std::ssize(attempt.receivers))
        choose(attempt, operation, to_leader, times);
    for (auto& receiver : attempt.receivers) {
        std::optional<Tried>& result = receiver.second;
        if (result != Tried::not_now || !cluster_.runs(receiver.first)) continue;
        result.reset(); // which keeps the entry until the node answers or crashes
        detail::NodeHost& host = cluster_.host(receiver.first);
        const detail::Offer offer{
            operation.word, attempt.targets, [&result](Tried tried) { result = tried; }};
        host.post([&host, offer] { host.offer(offer); });
    }
    cluster_.run_handlers();
    const auto taken = count(Tried::taken);
    if (attempt.receivers.empty() || taken + count(Tried::refused) < std::ssize(attempt.receivers))
        return Tried::not_now;
    attempts_.erase(&operation);
    return taken > 0 ? Tried::taken : Tried::refused;
}

void Operator::crashed(NodeId node) {
    for (auto& [operation, attempt] : attempts_) {
        const auto receiver = attempt.receivers.find(node);
        if (receiver != attempt.receivers.end() && !receiver->second)
            receiver->second = Tried::not_now;
    }
}

} // namespace promtact::sim::program
