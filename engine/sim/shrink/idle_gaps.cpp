// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>

#include <promtact/base/choice.hpp>
#include <promtact/sim/run.hpp>

#include "idle_gaps_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::uint64_t positions_per_step = ChoicePosition::at(1, 0).value;

/// The steps in which a client sends a request or a command is proposed.
std::set<std::uint64_t> command_steps(const Protocol& protocol, const Case& run) {
    struct Requests final : EventSink {
        void on_event(const engine::Event& event, std::string_view /*words*/) override {
            if (event.kind == engine::EventKind::client) steps.insert(event.time.value());
        }
        std::set<std::uint64_t> steps{};
    } requests;
    if (run.scenario.workload) static_cast<void>(run_case(protocol, run, {.sink = &requests}));
    const std::uint64_t every = run.scenario.propose_every.value;
    auto skip = run.skipped_turns.begin();
    std::uint64_t number = 0;
    for (std::uint64_t step = every; every > 0 && step <= run.scenario.steps; step += every) {
        for (; skip != run.skipped_turns.end() && skip->first <= step; ++skip)
            number += skip->second;
        if (!run.without_commands.contains(++number)) requests.steps.insert(step);
    }
    return requests.steps;
}

/// How often a free client, or proposeEvery, has its turn in [from, to).
std::uint64_t turns_between(const Scenario& scenario, std::uint64_t from, std::uint64_t to) {
    if (const std::uint64_t every = scenario.propose_every.value; every > 0)
        return (to - 1) / every - (from - 1) / every;
    if (!scenario.workload) return 0;
    from = std::max(from, scenario.workload->start.value());
    to = std::min(to, scenario.workload->end.value());
    return to - std::min(from, to);
}

} // namespace

std::vector<IdleGap>
idle_gaps(const Protocol& protocol, const Case& run, std::uint64_t length_min) {
    const std::set<std::uint64_t> commands = command_steps(protocol, run);
    std::set<std::uint64_t> planned = commands;
    for (const Fault& fault : run.scenario.faults)
        planned.insert({fault.start.value(), fault.end.value()});
    for (const Operation& operation : run.scenario.operations)
        planned.insert({operation.start.value(), operation.end.value()});
    for (const auto& [key, fate] : *run.fates)
        planned.insert(key.position / positions_per_step);
    std::vector<IdleGap> gaps;
    std::uint64_t first = 1;
    for (const std::uint64_t next : planned) {
        if (next > run.scenario.steps) break;
        if (next >= first + length_min)
            gaps.push_back({first, next, commands.lower_bound(next) != commands.end()});
        first = next + 1;
    }
    std::ranges::stable_sort(
        gaps, std::ranges::greater(), [](const IdleGap& gap) { return gap.next - gap.first; });
    return gaps;
}

std::uint64_t step_without_gap(std::uint64_t step, const IdleGap& gap, std::uint64_t to) {
    if (step == end_of_run.value() || step <= to) return step;
    return step < gap.next ? to : step - (gap.next - to);
}

Case without_gap(const Case& run, const IdleGap& gap, std::uint64_t to) {
    const auto moved = [&](std::uint64_t step) { return step_without_gap(step, gap, to); };
    const auto move_window = [&](auto& planned) {
        planned.start = Step(moved(planned.start.value()));
        planned.end = std::max(Step(moved(planned.end.value())), planned.start + 1);
    };
    Case shorter = run;
    Scenario& scenario = shorter.scenario;
    scenario.steps = moved(scenario.steps);
    std::ranges::for_each(scenario.faults, move_window);
    std::ranges::for_each(scenario.operations, move_window);
    if (scenario.workload) move_window(*scenario.workload);

    shorter.fates->clear();
    for (const auto& [key, fate] : *run.fates) {
        const std::uint64_t step = key.position / positions_per_step;
        if (step >= to && step < gap.next) continue;
        const std::uint64_t position = key.position - (step - moved(step)) * positions_per_step;
        shorter.fates->insert({{key.from, key.to, position}, fate});
    }

    shorter.skipped_turns.clear();
    for (const auto& [step, turns] : run.skipped_turns)
        shorter.skipped_turns[moved(step)] += turns;
    const std::uint64_t turns = turns_between(run.scenario, to, gap.next);
    if (gap.commands_follow && turns > 0) shorter.skipped_turns[to] += turns;
    return shorter;
}

} // namespace promtact::sim
