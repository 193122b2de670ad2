// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <tuple>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.hpp>

#include "schedule_internal.hpp"

namespace promtact::powercut {
namespace {

struct Shares {
    Hazard hazard;
    std::array<std::uint8_t, 6> by_phase;
};
// By Work. The errors have a budget of their own. Columns: under load, first start, recovery, after
// SIGKILL, after a failed sync, after another error.
constexpr std::array<Shares, 10> shares{{
    {Hazard::power_cut, {16, 4, 8, 3, 1, 1}},   // missing_sync
    {Hazard::kill, {10, 5, 6, 1, 1, 2}},        // window
    {Hazard::power_cut, {10, 3, 4, 1, 1, 1}},   // tear
    {Hazard::power_cut, {8, 2, 4, 1, 1, 1}},    // reordering
    {Hazard::kill, {2, 1, 0, 0, 0, 0}},         // restart
    {Hazard::power_cut, {5, 1, 0, 0, 0, 0}},    // damaged_restart
    {Hazard::kill, {0, 0, 0, 1, 0, 0}},         // kill
    {Hazard::full_disk, {0, 0, 0, 0, 0, 40}},   // full_disk
    {Hazard::disk_errors, {0, 0, 0, 0, 35, 0}}, // failed_sync
    {Hazard::disk_errors, {0, 0, 0, 0, 0, 25}}, // failed_call
}};

Depth next_depth(const Group& group) {
    return group.taken > 0 ? Depth::repeat : group.depth;
}

// A lane that has been to all its call sites leaves more to those that have not.
std::uint64_t price_of(const Group& group) {
    return (std::uint64_t{100'000} << static_cast<unsigned>(next_depth(group))) /
           group.lane.share();
}

} // namespace

Hazard Lane::hazard() const {
    return std::max(history, shares[static_cast<std::size_t>(work)].hazard);
}

std::uint64_t Lane::share() const {
    return shares[static_cast<std::size_t>(work)].by_phase[static_cast<std::size_t>(phase)];
}

void Schedule::add(std::vector<Group> groups) {
    // Keys depend on file names, which may be random; the order of the search must not.
    std::ranges::stable_sort(groups, {}, [](const Group& one) {
        return std::tuple(one.lane.phase, one.rank, one.total);
    });
    for (Group& more : groups) {
        PROMTACT_ASSERT(more.lane.share() > 0);
        PROMTACT_ASSERT(!more.tasks.empty());
        const auto [entry, fresh] = groups_.try_emplace(more.key);
        Group& group = entry->second;
        if (!fresh) {
            if (more.cost > group.cost) continue; // a cheaper recording has the same
            if (group.taken == group.tasks.size())
                lanes_[group.lane].waiting.insert({{group.taken}, &group});
            group.total += more.total;
            group.tasks.insert(group.tasks.end(), more.tasks.begin(), more.tasks.end());
            continue;
        }
        group = std::move(more);
        const auto [phase, work, history] = group.lane;
        Queue& queue = lanes_[group.lane];
        const std::uint64_t of_kind = queue.groups_of_kind[group.kind]++;
        // What only this phase does goes ahead of the work that an earlier phase has too.
        const bool familiar =
            first_phase_.try_emplace({work, group.kind}, phase).first->second != phase ||
            group.depth == Depth::kind;
        const std::uint64_t of_site =
            of_kind > 0 || familiar ? 0 : queue.kinds_of_site[group.site]++;
        group.depth = of_kind > 0               ? Depth::group
                      : familiar || of_site > 0 ? Depth::kind
                                                : Depth::call_site;
        queue.waiting.insert({{0, of_kind, familiar, of_site, group.rank}, &group});
    }
}

std::uint64_t& Schedule::allowance_for(const Group& group) {
    const Fault* fault = std::get_if<Fault>(group.tasks.data());
    if (fault == nullptr) return allowances_[0];
    const crash_model::Call call = fault->error.fault.call;
    return allowances_[call == crash_model::Call::open || call == crash_model::Call::read ? 1 : 2];
}

std::optional<Schedule::Turn> Schedule::take(const Allows& allows) {
    const auto is_closed = [this](const Group& group) {
        return group.failures > 1 || group.cost > allowance_for(group);
    };
    Queue* next = nullptr;
    std::pair<bool, std::uint64_t> earliest;
    for (auto& [lane, queue] : lanes_) {
        while (!queue.waiting.empty() && is_closed(*queue.waiting.begin()->second))
            queue.waiting.erase(queue.waiting.begin());
        if (queue.waiting.empty()) continue;
        const Group& head = *queue.waiting.begin()->second;
        const std::pair due(head.taken > 0, queue.spent + price_of(head) / 2);
        if ((next != nullptr && due >= earliest) || !allows(lane, next_depth(head))) continue;
        next = &queue;
        earliest = due;
    }
    if (next == nullptr) return std::nullopt;
    Group& group = *next->waiting.extract(next->waiting.begin()).mapped();
    next->spent += price_of(group);
    allowance_for(group) -= group.cost;
    PROMTACT_ASSERT(group.taken < group.tasks.size());
    if (group.taken > 0) {
        const std::uint64_t at = ChoiceStream(seed_, Purpose::crash, 1)
                                     .between({taken_}, group.taken, group.tasks.size() - 1);
        std::swap(group.tasks[group.taken], group.tasks[at]);
    }
    if (++group.taken < group.tasks.size()) next->waiting.insert({{group.taken}, &group});
    return Turn{group.tasks[group.taken - 1], &group, ++taken_, group.taken > 1};
}

} // namespace promtact::powercut
