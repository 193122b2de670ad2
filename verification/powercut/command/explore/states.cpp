// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>
#include <unordered_map>

#include <promtact/base/choice.hpp>
#include <promtact/posix/hash.hpp>

#include "explore/tasks_internal.hpp"

namespace promtact::durability {
namespace {

using posix::mixed;
using posix::Variant;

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

Work work_of(const posix::Classified& state) {
    if (state.candidate.variant == Variant::nothing) return Work::window;
    if (state.candidate.variant >= Variant::data_of_one) return Work::tear;
    return state.rank == 0 ? Work::missing_sync : Work::reordering;
}

Group group_of(const Scenario& scenario, const posix::Classified& state) {
    const posix::Model& model = scenario.model;
    const posix::Candidate& candidate = state.candidate;
    const Lane lane{scenario.phase_at(candidate.point), work_of(state)};
    posix::Index op = candidate.variant < Variant::one ? candidate.point - 1 : candidate.op;
    while (op > 0 && !model.op(op).mutates() && candidate.point - op < 64)
        --op;
    const posix::Facts& facts = model.facts(op);
    // A line has no stack, so the call that follows it tells where it was printed.
    const bool at_line =
        lane.work == Work::window && op + 1 < candidate.point && candidate.point < model.size();
    const std::uint64_t site =
        mixed({facts.site, facts.caller, at_line ? model.facts(candidate.point).caller : 0});
    const bool overtaken = state.urgency != posix::Classified::ordinary;
    return {
        .lane = lane,
        .key = mixed(
            {state.group, site, static_cast<std::uint64_t>(lane.phase),
             row_of(scenario.origin_hazard)}),
        .site = site,
        .kind = overtaken ? state.group : mixed({site, state.damage}),
        .rank = std::uint64_t{state.rank} + state.urgency,
        .model = &model,
        .op = op};
}

// A restart costs many checks, so each kind of damage gets one, in its commonest situation. The
// variants take turns, from the torn end of a file, behind which a log may go on writing.
std::vector<Group> restarts_on(const std::vector<Group>& states) {
    std::vector<Group> restarts;
    std::map<std::uint64_t, std::size_t> by_damage;
    for (const Group& group : states) {
        const State& state = std::get<State>(group.tasks[0]);
        const Variant variant = state.candidate.variant;
        const posix::Facts& facts = group.model->facts(group.op);
        const bool several = variant != Variant::nothing && variant < Variant::one;
        const auto number = static_cast<std::uint64_t>(variant);
        const std::uint64_t kind = mixed(
            {number, several ? 0 : facts.shape, static_cast<std::uint64_t>(group.lane.phase)});
        const std::uint64_t order = (facts.durable_at == posix::never ? 3U : 0U) +
                                    (variant == Variant::first_page_of_append ? 0U
                                     : variant == Variant::data_of_one        ? 1U
                                                                              : 2U);
        const std::uint64_t rank = ((order + 1) << 32U) - group.total;
        const auto [entry, fresh] = by_damage.try_emplace(kind, restarts.size());
        Group& restart = fresh ? restarts.emplace_back() : restarts[entry->second];
        if (!fresh && restart.rank <= rank) continue;
        const Work work = variant == Variant::nothing ? Work::restart : Work::damaged_restart;
        restart = {{group.lane.phase, work}, kind, number, kind, rank, 1, group.model, group.op,
                   {Restart{state}}};
    }
    return restarts;
}

} // namespace

std::vector<Group> states_of(const Subject& subject, const Scenario& scenario) {
    constexpr std::uint64_t tasks_max = std::uint64_t{1} << 20; // then no sample grows further
    const std::uint64_t sample_max = std::max(subject.plan.states.value_or(0), states_default);
    const ChoiceStream draws(subject.plan.seed, Purpose::crash, 0);
    const std::vector<bool> chosen =
        subject.focus ? operations_on(*subject.focus, scenario.model) : std::vector<bool>();
    const bool with_losses = is_wanted(subject.plan, Hazard::power_cut);
    std::vector<Group> groups;
    std::unordered_map<std::uint64_t, std::size_t> by_key;
    std::uint64_t seen = 0;
    std::uint64_t kept = 0;
    posix::enumerate(scenario.model, scenario.first, [&](const posix::Classified& state) {
        const auto [point, op, variant] = state.candidate;
        const bool in_focus =
            !subject.focus ||
            (variant >= Variant::one && chosen[op] &&
             !(subject.focus_on_content && scenario.model.op(op).changes_names()));
        if (variant != Variant::nothing && !(with_losses && in_focus)) return;
        Group alike = group_of(scenario, state);
        const auto [entry, fresh] = by_key.try_emplace(alike.key, groups.size());
        Group& group = fresh ? groups.emplace_back(std::move(alike)) : groups[entry->second];
        const State task{&scenario, state.candidate};
        const std::uint64_t size = group.tasks.size();
        ++group.total;
        if (size < 2 || (size < sample_max && kept < tasks_max)) {
            group.tasks.emplace_back(task);
            ++kept;
        } else if (const std::uint64_t at = draws.below({++seen}, group.total);
                   at > 0 && at < size) {
            group.tasks[at] = task;
        }
    });
    if (scenario.phase != Phase::run || !subject.restarts) return groups;
    const std::vector<Group> restarts = restarts_on(groups);
    groups.insert(groups.end(), restarts.begin(), restarts.end());
    return groups;
}

} // namespace promtact::durability
