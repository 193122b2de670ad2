// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The faults of the default strategy.
//
// Nobody has told it what the protocol assumes, so it adds only what real hosts and networks do,
// and all of it as faults that end. The liveness bounds then count on the scenario's own network,
// and a failure can name the faults that it needs.
#include <algorithm>

#include <promtact/sim/program_wire.hpp>

#include "fault_draws_internal.hpp"
#include "shrink/case_edits_internal.hpp"

namespace promtact::sim {
namespace {

constexpr Purpose mixed_purpose = user_purpose(12);
constexpr Purpose omission_purpose = user_purpose(13);
constexpr Purpose tear_purpose = user_purpose(25);
/// Far more than a working clock drifts, and less than the margin of any careful lease.
constexpr std::uint64_t drift_ppm_max = 20'000;
/// Faults this close fall into the same round of messages or the same sync.
constexpr std::uint64_t coincidence_steps = 8;

bool stops_nodes(const Fault& fault) {
    return is_crash_kind(fault.kind) || fault.kind == FaultKind::pause;
}

bool cuts_nodes_off(const Fault& fault) {
    return fault.kind == FaultKind::split || fault.kind == FaultKind::isolate;
}

/// One node as often as several. A majority that stays up hides what a node failed to sync, so all
/// nodes are a case of their own.
std::vector<NodeId> nodes_to_stop(std::uint32_t nodes, Draws& draws) {
    std::vector<NodeId> ids = drawn_order(nodes, draws);
    const std::uint64_t size = draws.between(0, 3);
    if (size > 0) ids.resize(size == 1 ? draws.between(1, nodes) : 1);
    std::ranges::sort(ids);
    return ids;
}

/// Moves the fault to just after the start or the end of the other. False if that is too late.
bool coincide(Fault& fault, const Fault& other, const Scenario& scenario, Draws& draws) {
    const Step edge = other.end == end_of_run || draws.chance(3, 4) ? other.start : other.end;
    const Step start = edge + draws.between(edge == Step(0) ? 1 : 0, coincidence_steps);
    const Step last(last_of_faults(scenario));
    if (start >= last) return false;
    fault.end = std::min(start + (fault.end - fault.start), last);
    fault.start = start;
    return true;
}

/// One side of the partition stops briefly, and may forget what it had promised to the other. Drawn
/// apart, the two faults would meet like this in too few seeds.
std::optional<Fault> stop_of_one_side(
    const Fault& partition, const FaultWeights& weights, const Scenario& scenario,
    const engine::Abilities& abilities, Draws& draws) {
    FaultWeights stops = weights;
    std::erase_if(stops.weights, [](const auto& one) { return !stops_nodes({.kind = one.kind}); });
    std::optional<Fault> stop = drawn_fault(stops, scenario, abilities, draws);
    if (!stop) return stop;
    stop->end = stop->start + draws.between(1, coincidence_steps);
    if (!coincide(*stop, partition, scenario, draws)) return std::nullopt;
    stop->a.clear();
    for (std::uint32_t id = 1; id <= scenario.nodes; ++id)
        if (std::ranges::count(partition.a, NodeId(id)) == 0) stop->a.emplace_back(id);
    if (stop->a.empty() || draws.chance(1, 4)) stop->a = partition.a;
    return stop;
}

void aim_at_leader(Fault& fault, Draws& draws) {
    if (stops_nodes(fault) || cuts_nodes_off(fault)) fault.a = {scenario::role_leader};
    if (fault.kind == FaultKind::split) fault.b = {scenario::role_others};
    if (fault.kind != FaultKind::link) return;
    fault.a = {scenario::role_leader};
    fault.b = {scenario::role_others};
    if (draws.chance(1, 2)) std::swap(fault.a, fault.b);
}

/// Old messages arrive throughout the run: as copies, or after the cluster has moved on. The last
/// ones arrive before the bounds count.
Fault stale_messages(FaultKind kind, const Scenario& scenario, Draws& draws) {
    const std::uint64_t last = last_of_faults(scenario);
    const Fault drawn = *drawn_fault({.weights = {{kind, 1}}}, scenario, {}, draws);
    Fault fault{.kind = kind, .start = Step(1), .end = Step(last), .params = drawn.params};
    if (auto* reorder = std::get_if<ReorderParams>(&fault.params)) {
        reorder->hold.count = draws.between(1, std::max<std::uint64_t>(last / 4, 1));
        fault.end = Step(std::max<std::uint64_t>(last - reorder->hold.count, 2));
    }
    return fault;
}

/// Rates add up, so a node gets one drift, and none if the scenario sets the clocks itself.
bool may_drift(const Fault& drift, std::span<const Fault> faults, std::size_t own) {
    for (std::size_t i = 0; i < faults.size(); ++i)
        if (faults[i].kind == FaultKind::clock && (i < own || faults[i].a == drift.a)) return false;
    return true;
}

} // namespace

// The other seeds show that the scenario's own faults fire. Their period is prime, so that they
// spread over the shards and over the seeds that run twice.
bool adds_mixed_faults(const StrategyOptions& options, std::uint64_t seed) {
    return options.kind == StrategyKind::mixed && options.faults > 0 && seed % 7 != 1;
}

void add_mixed_faults(
    Scenario& scenario, const FaultWeights& weights, const engine::Abilities& abilities,
    std::uint32_t most) {
    Draws swarm(scenario.seed, mixed_purpose, 0);
    FaultWeights kept = weights;
    std::erase_if(kept.weights, [&swarm](const auto&) { return swarm.chance(1, 2); });
    if (!can_draw(kept, scenario, abilities)) kept = weights;
    if (swarm.chance(1, 2)) scenario.crash_loses_sent = false;
    // Finding the leader costs a run, so only some seeds aim.
    const bool aims = abilities.leader && scenario.nodes <= nodes_max && swarm.chance(1, 3);
    const bool pairs = swarm.chance(1, 2);
    const std::size_t own = scenario.faults.size();
    for (const FaultKind kind : {FaultKind::duplicate, FaultKind::reorder}) {
        if (most == 1 || !weights.allows(kind) || !swarm.chance(1, 4)) continue;
        scenario.faults.push_back(stale_messages(kind, scenario, swarm));
        --most;
    }
    // Some bugs need many faults, and others need the calm between a few.
    const std::uint64_t count = swarm.between(1, std::max(most >> swarm.between(0, 2), 1U));
    for (std::uint64_t n = 1; n <= count; ++n) {
        Draws draws(scenario.seed, mixed_purpose, n);
        std::optional<Fault> fault = drawn_fault(kept, scenario, abilities, draws);
        if (!fault) continue;
        const std::vector<Fault>& all = scenario.faults;
        if (stops_nodes(*fault)) fault->a = nodes_to_stop(scenario.nodes, draws);
        if (fault->kind == FaultKind::clock) {
            if (!may_drift(*fault, all, own) || last_of_faults(scenario) <= 2) continue;
            const auto rate = static_cast<std::int32_t>(draws.between(0, 2 * drift_ppm_max));
            fault->params = ClockParams{.rate_ppm = rate - std::int32_t{drift_ppm_max}};
            fault->start = Step(2); // so that now() starts at 1
        } else if (!all.empty() && draws.chance(1, 2)) {
            coincide(*fault, all[draws.between(0, all.size() - 1)], scenario, draws);
        }
        if (fault->kind == FaultKind::clock || draws.chance(1, 8))
            fault->end = Step(last_of_faults(scenario));
        if (aims && draws.chance(1, 2)) aim_at_leader(*fault, draws);
        scenario.faults.push_back(*fault);
        if (!pairs || !cuts_nodes_off(*fault) || scenario::names_role(*fault) || n == count)
            continue;
        if (auto stop = stop_of_one_side(*fault, weights, scenario, abilities, draws)) {
            scenario.faults.push_back(*std::move(stop));
            ++n;
        }
    }
}

void add_torn_writes(Case& run, const FaultWeights& weights) {
    const Scenario& scenario = run.scenario;
    const bool only_kills = setting_of(scenario, std::string(program::kill_setting), 0) == 100;
    // The fault also rules out kills, so most seeds go without it.
    if (only_kills || !weights.allows(FaultKind::crash) || last_of_faults(scenario) <= 1 ||
        !Draws(scenario.seed, tear_purpose, 0).chance(1, 4))
        return;
    Fault torn{
        .kind = FaultKind::disk,
        .start = Step(1),
        .end = Step(last_of_faults(scenario)),
        .params = DiskParams{.fault = DiskFault::torn}};
    for (std::uint32_t id = 1; id <= scenario.nodes; ++id)
        torn.a.emplace_back(id);
    add_fault(run, std::move(torn));
}

void omit_late_restarts(Case& run, std::size_t own) {
    Draws draws(run.scenario.seed, omission_purpose, 0);
    const std::span scripted = std::span(run.scenario.faults).first(own);
    // After a disk fault, a node may be meant to wait for its restart.
    if (std::ranges::contains(scripted, FaultKind::disk, &Fault::kind) || !draws.chance(1, 3))
        return;
    const Step from(draws.between(1, std::max<std::uint64_t>(run.scenario.steps, 1)));
    const auto is_late = [from](const Fault& one) {
        return is_crash_kind(one.kind) && one.start >= from;
    };
    if (std::ranges::none_of(scripted, is_late)) return;
    std::size_t index = 0;
    keep_faults(run, [&](const Fault& one) { return index++ >= own || !is_late(one); });
    run.faults_due = 0; // the other seeds show that the scenario's faults fire
}

} // namespace promtact::sim
