// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include <promtact/base/choice.hpp>

#include "explore/schedule_internal.hpp"

namespace promtact::durability {
namespace {

// For each operation, whether its file is like one of these, under any of its names.
std::vector<bool> operations_on(const std::set<std::string>& paths, const posix::Model& model) {
    std::set<std::string> patterns;
    for (const std::string& path : paths)
        patterns.insert(posix::path_pattern(path));
    std::vector<bool> chosen(model.size());
    std::set<posix::Inode> files;
    for (posix::Index index = 0; index < model.size(); ++index) {
        const posix::Facts& facts = model.facts(index);
        chosen[index] = model.op(index).mutates() &&
                        (patterns.contains(posix::path_pattern(model.path(facts.path))) ||
                         patterns.contains(posix::path_pattern(model.path(facts.from_path))));
        if (chosen[index]) files.insert(model.op(index).inode);
    }
    for (posix::Index index = 0; index < model.size(); ++index) {
        if (!model.op(index).changes_names() && files.contains(model.op(index).inode))
            chosen[index] = true;
    }
    return chosen;
}

// The first group of each kind of damage up to this rank is urgent, and joins rank 0.
constexpr std::uint8_t urgent_rank_max = 2;
constexpr std::uint32_t urgent_order_max = posix::Classified::ordinary + urgent_rank_max;

// One kind of damage recurs in thousands of situations, and must not keep the others waiting.
void take_turns(Groups& groups) {
    std::vector<Group*> rarest_first;
    for (auto& [key, group] : groups)
        if (group.order == posix::Classified::ordinary) rarest_first.push_back(&group);
    std::ranges::sort(rarest_first, {}, [](const Group* group) {
        return std::pair(group->total, group->position);
    });
    std::map<std::pair<std::uint8_t, std::uint64_t>, std::uint32_t> earlier;
    for (Group* group : rarest_first) {
        const std::uint32_t turn = earlier[{group->rank, group->damage}]++;
        if (turn == 0 && group->rank <= urgent_rank_max) {
            group->order += std::exchange(group->rank, std::uint8_t{0});
        } else {
            group->order = urgent_order_max + 1 + turn;
        }
    }
}

// Of each classic kind of state, marks the groups with the most members.
void mark_classics(Groups& groups, const Scenario& scenario) {
    using posix::Variant;
    const posix::Model& model = scenario.model;
    std::map<std::pair<Phase, Variant>, int> wanted{
        {{Phase::run, Variant::everything}, 1},
        {{Phase::run, Variant::nothing}, 1},
        {{Phase::run, Variant::first_page_of_append}, 2},
        {{Phase::run, Variant::data_of_one}, 1},
        {{Phase::run, Variant::all_but_first_sector}, 1},
        {{Phase::first_start, Variant::nothing}, 2},
        {{Phase::first_start, Variant::all_data}, 1},
        {{Phase::first_start, Variant::data_of_one}, 1}};
    std::vector<Group*> order;
    for (auto& [key, group] : groups)
        order.push_back(&group);
    std::ranges::sort(order, {}, [&](const Group* group) {
        const posix::Candidate& state = group->members[0].candidate;
        const posix::Index op = state.variant < Variant::one ? state.point - 1 : state.op;
        const bool never_synced =
            model.op(op).mutates() && model.facts(op).durable_at == posix::never;
        return std::tuple(never_synced, UINT64_MAX - group->total, group->position);
    });
    std::set<std::uint64_t> damage;
    for (Group* group : order) {
        const posix::Candidate& state = group->members[0].candidate;
        int& left = wanted[{scenario.phase_at(state.point), state.variant}];
        if (left == 0 || !damage.insert(group->damage).second) continue;
        --left;
        group->classic = true;
        group->order =
            group->rank == 0 ? std::min(group->order, urgent_order_max) : urgent_order_max;
        group->rank = 0;
    }
}

// Whether the state keeps the rename of a file, and loses the last write before it.
bool publishes_lost_write(const posix::Model& model, const posix::Classified& state) {
    if (state.urgency == posix::Classified::ordinary) return false;
    const posix::Op& lost = model.op(state.candidate.op);
    const posix::Op& last = model.op(state.candidate.point - 1);
    return lost.call == posix::Call::write && last.call == posix::Call::rename &&
           last.inode == lost.inode;
}

} // namespace

Groups groups_of(const Subject& subject, const Scenario& scenario, std::uint64_t sample_max) {
    constexpr std::uint64_t members_max = std::uint64_t{1} << 20; // then no sample grows further
    const ChoiceStream draws(subject.plan.seed, Purpose::crash, 0);
    const std::vector<bool> chosen =
        subject.focus ? operations_on(*subject.focus, scenario.model) : std::vector<bool>();
    Groups groups;
    std::uint64_t seen = 0;
    std::uint64_t kept = 0;
    posix::enumerate(scenario.model, scenario.first, [&](const posix::Classified& state) {
        const posix::Variant variant = state.candidate.variant;
        if (subject.focus && variant != posix::Variant::nothing &&
            (variant < posix::Variant::one || !chosen[state.candidate.op] ||
             (subject.focus_on_content && scenario.model.op(state.candidate.op).changes_names())))
            return;
        const Phase phase = scenario.phase_at(state.candidate.point);
        Group& group = groups[state.group + static_cast<std::uint64_t>(phase)];
        const Member member{&scenario, state.candidate};
        if (group.total++ == 0) {
            group.position = groups.size();
            group.damage = state.damage + static_cast<std::uint64_t>(phase);
            // A bug is best reported in the plainest situation in which it shows.
            const int delay = phase == Phase::run           ? 0
                              : phase == Phase::first_start ? 3
                                                            : later_rank;
            group.rank = static_cast<std::uint8_t>(state.rank + delay);
            group.order = state.urgency;
            // Only a start may replace the store with a repaired copy, so this cannot wait long.
            if (delay > 0 && publishes_lost_write(scenario.model, state)) {
                group.rank = 0;
                group.order = urgent_order_max + 1;
            }
        }
        const std::uint64_t size = group.members.size();
        if (size < 2 || (size < sample_max && kept < members_max)) {
            group.members.push_back(member);
            ++kept;
        } else if (const std::uint64_t at = draws.below({++seen}, group.total);
                   at > 0 && at < size) {
            group.members[at] = member;
        }
    });
    take_turns(groups);
    if (scenario.phase == Phase::run) mark_classics(groups, scenario);
    return groups;
}

void Schedule::enqueue(Group& group) {
    if (group.queued || group.taken == group.members.size()) return;
    group.queued = true;
    queue_[{group.taken, group.rank, group.order, group.total, ++arrivals_}] = {.group = &group};
}

void Schedule::add(Groups&& groups) {
    // Keys depend on file names, which may be random; the order of the search must not.
    std::map<std::uint64_t, Group*> in_order;
    for (auto& [key, more] : groups) {
        const std::uint64_t position = more.position;
        const auto [entry, fresh] = groups_.try_emplace(key);
        Group& group = entry->second;
        if (fresh) {
            group = std::move(more);
        } else {
            group.total += more.total;
            group.members.insert(group.members.end(), more.members.begin(), more.members.end());
        }
        in_order[position] = &group;
    }
    for (const auto& [position, group] : in_order)
        enqueue(*group);
}

void Schedule::add(const Task& task, std::uint8_t rank) {
    queue_[{0, rank, UINT32_MAX, UINT64_MAX, ++arrivals_}] = task;
}

void Schedule::add_first(const Task& task) {
    queue_[{.arrival = ++arrivals_}] = task;
}

void Schedule::advance_classics() {
    std::vector<Task> classics;
    std::erase_if(queue_, [&](const auto& entry) {
        const Group* group = entry.second.group;
        const bool waits = group != nullptr && group->classic && group->taken == 0;
        if (waits) classics.push_back(entry.second);
        return waits;
    });
    for (const Task& task : classics)
        add_first(task);
}

void Schedule::add_failed_syncs(const std::vector<std::uint64_t>& syncs) {
    constexpr std::size_t essential_syncs = 16;
    for (std::size_t i = 0; i < syncs.size(); ++i) {
        const Task task{.fault = {posix::SyncFault::Kind::fail, syncs[i]}, .brief = true};
        if (i < essential_syncs) {
            add(task, essential_rank);
        } else {
            syncs_.push_back(task);
        }
    }
}

void Schedule::drop_waiting() {
    for (const auto& [turn, task] : queue_)
        if (task.group != nullptr) task.group->queued = false;
    queue_.clear();
    syncs_.clear();
}

std::optional<Task> Schedule::take() {
    // A run of the writer costs as much as many states.
    constexpr std::uint64_t tasks_per_sync = 50;
    constexpr std::uint64_t tasks_before_classics = 8;
    if (taken_++ == tasks_before_classics) advance_classics();
    while (!queue_.empty() || !syncs_.empty()) {
        if (!syncs_.empty() && tried_once(essential_rank) &&
            (prefers_syncs_ || queue_.empty() || ++since_sync_ >= tasks_per_sync)) {
            Task task = syncs_.front();
            syncs_.pop_front();
            since_sync_ = 0;
            task.number = ++arrivals_;
            return task;
        }
        Task task = queue_.extract(queue_.begin()).mapped();
        task.number = ++arrivals_;
        failed_a_sync_ = failed_a_sync_ || task.fault.kind == posix::SyncFault::Kind::fail;
        if (task.group == nullptr) return task;
        Group& group = *task.group;
        group.queued = false;
        if (group.failures > 1) continue;
        PROMTACT_ASSERT(group.taken < group.members.size());
        if (group.taken > 0) {
            const std::uint64_t at =
                ChoiceStream(seed_, Purpose::crash, 1)
                    .between({++arrivals_}, group.taken, group.members.size() - 1);
            std::swap(group.members[group.taken], group.members[at]);
        }
        task.member = group.members[group.taken++];
        enqueue(group);
        return task;
    }
    return std::nullopt;
}

bool Schedule::begins_failed_syncs() const {
    return !failed_a_sync_ && !queue_.empty() &&
           queue_.begin()->second.fault.kind == posix::SyncFault::Kind::fail;
}

bool Schedule::tried_once(std::uint8_t rank) const {
    return queue_.empty() || queue_.begin()->first.round > 0 || queue_.begin()->first.rank > rank;
}

bool Schedule::tried_the_urgent() const {
    return tried_once(0) || queue_.begin()->first.order > urgent_order_max;
}

void Schedule::count(StateCounts& counts) const {
    counts.groups = groups_.size();
    counts.groups_checked = counts.total = 0;
    for (const auto& [key, group] : groups_) {
        counts.total += group.total;
        if (group.checked) ++counts.groups_checked;
    }
}

} // namespace promtact::durability
