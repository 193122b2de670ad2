// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>
#include <set>
#include <unordered_map>

#include <promtact/base/choice.hpp>
#include <promtact/crash_model/hash.hpp>

#include "tasks_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::mixed;
using crash_model::Variant;

// For each operation, whether its file is like one of these, under any of its names.
std::vector<bool>
operations_on(const std::set<std::string>& paths, const crash_model::Model& model) {
    std::set<std::string> patterns;
    for (const std::string& path : paths)
        patterns.insert(crash_model::path_pattern(path));
    std::vector<bool> chosen(model.size());
    std::set<crash_model::Inode> files;
    for (crash_model::Index index = 0; index < model.size(); ++index) {
        const crash_model::Facts& facts = model.facts(index);
        chosen[index] = model.op(index).mutates() &&
                        (patterns.contains(crash_model::path_pattern(model.path(facts.path))) ||
                         patterns.contains(crash_model::path_pattern(model.path(facts.from_path))));
        if (chosen[index]) files.insert(model.op(index).inode);
    }
    for (crash_model::Index index = 0; index < model.size(); ++index) {
        if (!model.op(index).changes_names() && files.contains(model.op(index).inode))
            chosen[index] = true;
    }
    return chosen;
}

// Ranks from this one on are those of a second hazard after an error.
constexpr std::uint64_t second_hazard_rank = 1000;

bool needs_power_cut(Variant variant) {
    return variant != Variant::nothing && variant < Variant::killed_early;
}

Work work_of(const crash_model::Classified& state) {
    if (!needs_power_cut(state.candidate.variant)) return Work::window;
    if (state.candidate.variant >= Variant::data_of_one) return Work::tear;
    return state.rank == 0 ? Work::missing_sync : Work::reordering;
}

Group group_of(const Scenario& scenario, const crash_model::Classified& state) {
    const crash_model::Model& model = scenario.model;
    const crash_model::Candidate& candidate = state.candidate;
    const bool after_error = model.first_error() < candidate.point;
    const Lane lane{
        scenario.phase_at(candidate.point), work_of(state),
        after_error ? scenario.hazard_of({candidate.point}) : Hazard::kill};
    crash_model::Index op = candidate.variant < Variant::one ? candidate.point - 1 : candidate.op;
    while (op > 0 && !model.op(op).mutates() && candidate.point - op < 64)
        --op;
    const crash_model::Facts& facts = model.facts(op);
    // A line has no stack, so the call that follows it tells where it was printed.
    const bool at_line =
        lane.work == Work::window && op + 1 < candidate.point && candidate.point < model.size();
    // Recovery meets a missing end in other code than it meets wrong bytes.
    const bool ends_early = candidate.variant >= Variant::short_append;
    const std::uint64_t site = mixed(
        {facts.site, facts.caller, at_line ? model.facts(candidate.point).caller : 0, ends_early});
    // A file that is never synced is probably a log for people, whose tears do no harm.
    const bool scratch = lane.work == Work::tear && facts.durable_at == crash_model::never;
    const bool overtaken = state.urgency != crash_model::Classified::ordinary;
    return {
        .lane = lane,
        .key = mixed(
            {state.group, site, static_cast<std::uint64_t>(lane.phase),
             row_of(std::max(scenario.origin_hazard, lane.history))}),
        .site = site,
        .kind = overtaken ? state.group : mixed({site, state.damage}),
        .rank = std::uint64_t{state.rank} + state.urgency + (scratch ? 4U : 0U),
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
        const crash_model::Facts& facts = group.model->facts(group.op);
        const bool several = variant != Variant::nothing && variant < Variant::one;
        const auto number = static_cast<std::uint64_t>(variant);
        const std::uint64_t kind = mixed(
            {number, several ? 0 : facts.shape, static_cast<std::uint64_t>(group.lane.phase)});
        const std::uint64_t order = (facts.durable_at == crash_model::never ? 3U : 0U) +
                                    (variant >= Variant::first_page_of_append ? 0U
                                     : variant == Variant::data_of_one        ? 1U
                                                                              : 2U);
        const std::uint64_t rank = ((order + 1) << 32U) - group.total;
        const auto [entry, fresh] = by_damage.try_emplace(kind, restarts.size());
        Group& restart = fresh ? restarts.emplace_back() : restarts[entry->second];
        if (!fresh && restart.rank <= rank) continue;
        const Work work = needs_power_cut(variant) ? Work::damaged_restart : Work::restart;
        restart = {{group.lane.phase, work}, kind, number, kind, rank, 1, group.model, group.op,
                   {Restart{state}}};
    }
    return restarts;
}

// Sorts the states that the plan asks for into groups, and keeps a sample of each.
class Grouper {
  public:
    Grouper(const Subject& subject, const Scenario& scenario)
        : subject_(subject), scenario_(scenario),
          chosen_(
              subject.focus ? operations_on(*subject.focus, scenario.model) : std::vector<bool>()) {
    }

    void add_crash(const crash_model::Classified& state) {
        if (!admits(state.candidate)) return;
        Group alike = group_of(scenario_, state);
        if (alike.lane.history != Hazard::kill) alike.rank += second_hazard_rank;
        add(std::move(alike), state.candidate);
    }

    // No other error's states stand for these.
    void add_after_error(const crash_model::Classified& state) {
        if (!admits(state.candidate)) return;
        const crash_model::Index error = scenario_.model.first_error();
        const crash_model::Op& call = scenario_.model.op(error);
        Group alike = group_of(scenario_, state);
        alike.site = mixed({scenario_.model.facts(error).site, call.error});
        alike.kind = mixed({alike.site, state.damage});
        alike.key = mixed({state.group, static_cast<std::uint64_t>(call.time_ns)});
        alike.rank = state.rank;
        add(std::move(alike), state.candidate);
    }

    std::vector<Group> groups{};

  private:
    [[nodiscard]] bool admits(const crash_model::Candidate& candidate) const {
        if (const std::vector<bool>& fresh = scenario_.new_work;
            !fresh.empty() && !fresh[candidate.point - 1] &&
            (candidate.variant != Variant::one || !fresh[candidate.op]))
            return false;
        if (!needs_power_cut(candidate.variant)) return true;
        if (!with_losses_ || !subject_.focus) return with_losses_;
        return candidate.variant >= Variant::one && chosen_[candidate.op] &&
               !(subject_.focus_on_content && scenario_.model.op(candidate.op).changes_names());
    }

    void add(Group alike, const crash_model::Candidate& candidate) {
        constexpr std::uint64_t tasks_max = std::uint64_t{1} << 20; // then no sample grows further
        const auto [entry, fresh] = by_key_.try_emplace(alike.key, groups.size());
        Group& group = fresh ? groups.emplace_back(std::move(alike)) : groups[entry->second];
        const State task{&scenario_, candidate};
        const std::uint64_t size = group.tasks.size();
        ++group.total;
        if (size < 2 || (size < sample_max_ && kept_ < tasks_max)) {
            group.tasks.emplace_back(task);
            ++kept_;
        } else if (const std::uint64_t at = draws_.below({++seen_}, group.total);
                   at > 0 && at < size) {
            group.tasks[at] = task;
        }
    }

    const Subject& subject_;
    const Scenario& scenario_;
    std::vector<bool> chosen_;
    bool with_losses_ = is_wanted(subject_.plan, Hazard::power_cut);
    std::uint64_t sample_max_ =
        scenario_.long_time ? 16 : std::max(subject_.plan.states.value_or(0), states_default);
    ChoiceStream draws_{subject_.plan.seed, Purpose::crash, 0};
    std::unordered_map<std::uint64_t, std::size_t> by_key_{};
    std::uint64_t seen_ = 0;
    std::uint64_t kept_ = 0;
};

} // namespace

std::vector<Group> states_of(const Subject& subject, const Scenario& scenario) {
    const crash_model::Model& model = scenario.model;
    Grouper grouper(subject, scenario);
    crash_model::enumerate_after_error(
        model, [&](const crash_model::Classified& state) { grouper.add_after_error(state); });
    if (model.first_error() == crash_model::never || is_wanted(subject.plan, Hazard::kill)) {
        const auto add = [&](const crash_model::Classified& state) { grouper.add_crash(state); };
        crash_model::enumerate(model, scenario.first, add);
        crash_model::enumerate_killed_writes(model, scenario.first, add);
    }
    std::vector<Group> groups = std::move(grouper.groups);
    if (scenario.phase == Phase::run && subject.restarts)
        std::ranges::move(restarts_on(groups), std::back_inserter(groups));
    if (scenario.phase <= Phase::recovery && scenario.origin_hazard == Hazard::kill &&
        !subject.focus)
        std::ranges::move(stores_of(scenario), std::back_inserter(groups));
    return groups;
}

std::vector<crash_model::Crash> take_share_of_run(std::vector<Group>& groups, std::uint64_t seed) {
    std::ranges::stable_sort(groups, {}, &Group::rank);
    PROMTACT_ASSERT(!groups.empty() && groups[0].rank == 0);
    const crash_model::Model& model = *groups[0].model;
    const crash_model::Index stop = end_of_failed_run(model);
    // A failed sync has twice the kinds of damage, and can do harm between the lines too.
    const std::size_t share = model.op(model.first_error()).failed ? 24 : 8;
    std::vector<crash_model::Crash> crashes;
    std::vector<Group> rest;
    for (Group& group : groups) {
        const crash_model::Candidate& first = std::get<State>(group.tasks[0]).candidate;
        if (crashes.size() == share ||
            group.rank >= (first.point <= stop ? second_hazard_rank : 2)) {
            rest.push_back(std::move(group));
        } else if (auto crash = crash_model::crash_of(model, first, seed);
                   std::ranges::count(crashes, crash) == 0) {
            crashes.push_back(std::move(crash));
        }
    }
    groups = std::move(rest);
    return crashes;
}

} // namespace promtact::powercut
