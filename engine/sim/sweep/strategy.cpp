// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/choice.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/aim.hpp>
#include <promtact/sim/strategy.hpp>

#include "fault_draws_internal.hpp"
#include "nodes_down_internal.hpp"
#include "run/link_order_internal.hpp"
#include "shrink/case_edits_internal.hpp"
#include "slow_network_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::array<std::string_view, all_strategies.size()> strategy_names{
    "random", "swarm", "pct", "mixed"};

// Kinds of choices; each has a stream of its own.
constexpr Purpose fault_purpose = user_purpose(1);
constexpr Purpose swarm_purpose = user_purpose(2);
constexpr Purpose priority_purpose = user_purpose(3);

/// Whether faults of that kind are ever drawn.
bool is_drawn(FaultKind kind) noexcept {
    return !is_kernel_only(kind) && kind != FaultKind::disk && kind != FaultKind::rate;
}
bool is_possible(FaultKind kind, const engine::Abilities& abilities) {
    return is_drawn(kind) && (!is_crash_kind(kind) || abilities.crash);
}
/// Whether a cluster of so many nodes has what it is between.
bool has_ends(FaultKind kind, std::uint32_t nodes) noexcept {
    return nodes >= 2 || (kind != FaultKind::split && kind != FaultKind::link);
}

FaultParams drawn_params(FaultKind kind, Draws& draws) {
    const auto probability = [&draws](std::uint64_t low, std::uint64_t high) {
        return Ppm(static_cast<std::uint32_t>(draws.between(low, high)));
    };
    const auto steps = [&draws](std::uint64_t low, std::uint64_t high) {
        return FaultDuration{.unit = FaultDuration::Unit::steps, .count = draws.between(low, high)};
    };
    switch (kind) {
    case FaultKind::loss:
        return LossParams{.probability = probability(50'000, 700'000)};
    case FaultKind::burst:
        return BurstParams{
            .enter_bad = probability(10'000, 200'000), .leave_bad = probability(50'000, 500'000)};
    case FaultKind::delay:
        return DelayParams{
            .base = steps(1, 20), .jitter = steps(0, 20), .shape = DelayShape::uniform};
    case FaultKind::reorder:
        return ReorderParams{
            .probability = probability(10'000, 300'000), .hold = steps(1, 30), .held_max = 4};
    case FaultKind::duplicate:
        return DuplicateParams{.probability = probability(10'000, 500'000)};
    case FaultKind::corrupt:
        return CorruptParams{.probability = probability(1'000, 100'000)};
    case FaultKind::flap:
        return FlapParams{.up = steps(1, 20), .down = steps(1, 20)};
    case FaultKind::clock:
        return ClockParams{
            .rate_ppm = static_cast<std::int32_t>(draws.between(0, 1'500'000)) - 500'000};
    default:
        return default_params(kind);
    }
}

Fault fault_of_kind(FaultKind kind, const Scenario& scenario, Draws& draws) {
    Fault fault{.kind = kind, .params = drawn_params(kind, draws)};
    const std::uint64_t last = last_of_faults(scenario);
    const std::uint64_t longest = std::max<std::uint64_t>(last / 4, 1);
    fault.start = Step(draws.between(1, last - 1));
    // Short windows as often as long ones.
    const std::uint64_t bound = draws.chance(1, 2) ? std::min<std::uint64_t>(longest, 20) : longest;
    fault.end = std::min(fault.start + draws.between(1, bound), Step(last));
    const std::vector<NodeId> order = drawn_order(scenario.nodes, draws);
    const std::size_t few = std::max<std::size_t>(order.size() / 2, 1);
    const auto count = static_cast<std::ptrdiff_t>(draws.between(1, few));
    switch (kind) {
    case FaultKind::split:
        fault.a.assign(order.begin(), order.begin() + count);
        fault.b.assign(order.begin() + count, order.end());
        break;
    case FaultKind::link:
        fault.a = {order.front()};
        fault.b = {order.back()};
        break;
    case FaultKind::isolate:
    case FaultKind::crash:
    case FaultKind::restart:
    case FaultKind::pause:
    case FaultKind::clock:
        fault.a = {order.front()};
        break;
    default: // of links: everybody, or what goes to one node, or what comes from it
        if (draws.chance(1, 3)) fault.a = {order.front()};
        if (draws.chance(1, 3)) fault.b = {order.back()};
        break;
    }
    return fault;
}

void add_faults(
    Scenario& scenario, const FaultWeights& weights, const engine::Abilities& abilities,
    std::uint32_t count, std::uint64_t seed) {
    for (std::uint32_t n = 0; n < count; ++n) {
        Draws draws(seed, fault_purpose, n);
        if (auto fault = drawn_fault(weights, scenario, abilities, draws))
            scenario.faults.push_back(*std::move(fault));
    }
}

/// Whether the scenario asks for ordered links: a delay with keepOrder, everywhere and throughout.
bool keeps_order(const Scenario& scenario) {
    return std::ranges::any_of(scenario.faults, [](const Fault& fault) {
        return orders_links(fault) && fault.a.empty() && fault.b.empty() &&
               fault.start == Step(0) && fault.end == end_of_run;
    });
}

/// Each seed has features of its own: some kinds of faults not at all, no or much loss, no or much
/// delay, networks that forget what a node sent before it crashed or not. Source: Groce and others,
/// Swarm Testing, ISSTA 2012
FaultWeights swarmed(Scenario& scenario, const StrategyOptions& options, std::uint64_t seed) {
    Draws draws(seed, swarm_purpose, 0);
    const Scenario own = scenario;
    if (draws.chance(1, 2))
        scenario.drop = Ppm(static_cast<std::uint32_t>(draws.between(0, 150'000)));
    if (draws.chance(1, 2)) scenario.max_delay = {draws.between(0, options.delay_max)};
    if (draws.chance(1, 2))
        scenario.duplicate = Ppm(static_cast<std::uint32_t>(draws.between(0, 100'000)));
    FaultWeights kept;
    for (const FaultWeights::Weight& one : options.weights.weights) {
        if (draws.chance(1, 2)) kept.weights.push_back(one);
        if (one.weight > 0) continue;
        if (one.kind == FaultKind::loss) scenario.drop = own.drop;
        if (one.kind == FaultKind::delay) scenario.max_delay = own.max_delay;
        if (one.kind == FaultKind::duplicate) scenario.duplicate = own.duplicate;
    }
    if (draws.chance(1, 2)) scenario.crash_loses_sent = false;
    return kept;
}

/// Links have priorities: what travels on one of a low priority waits while others go ahead. At a
/// few steps of the run they are drawn anew, so that an order of events with few constraints is met
/// with a bounded chance. Source: Burckhardt and others, A Randomized Scheduler with Probabilistic
/// Guarantees of Finding Bugs, ASPLOS 2010, section 3; links stand for its threads.
void add_priorities(Scenario& scenario, std::uint32_t changes, std::uint64_t seed) {
    Draws draws(seed, priority_purpose, 0);
    std::vector<std::uint64_t> ends;
    ends.reserve(changes);
    for (std::uint32_t n = 0; n < changes; ++n)
        ends.push_back(draws.between(1, last_of_faults(scenario)));
    std::sort(ends.begin(), ends.end());
    // How far they spread the messages is a feature of the seed, too.
    const std::uint64_t spread = std::uint64_t{1} << draws.between(0, 6);
    Step start{};
    for (const std::uint64_t end : ends) {
        for (std::uint32_t from = 1; from <= scenario.nodes; ++from) {
            Fault slow{.kind = FaultKind::delay, .start = start, .end = Step(end)};
            slow.params =
                DelayParams{.base = {FaultDuration::Unit::steps, draws.between(1, spread)}};
            slow.a = {NodeId(from)};
            for (std::uint32_t to = 1; to <= scenario.nodes; ++to)
                if (to != from && draws.chance(1, 2)) slow.b.push_back(NodeId(to));
            if (start < slow.end && !slow.b.empty()) scenario.faults.push_back(std::move(slow));
        }
        start = Step(end);
    }
}

} // namespace

std::vector<NodeId> drawn_order(std::uint32_t nodes, Draws& draws) {
    std::vector<NodeId> ids;
    for (std::uint32_t id = 1; id <= nodes; ++id)
        ids.push_back(NodeId(id));
    for (std::size_t left = ids.size(); left > 1; --left)
        std::swap(ids[left - 1], ids[static_cast<std::size_t>(draws.between(0, left - 1))]);
    return ids;
}

std::uint64_t last_of_faults(const Scenario& scenario) {
    return std::max<std::uint64_t>(scenario.steps * 4 / 5, 2);
}

std::optional<Fault> drawn_fault(
    const FaultWeights& weights, const Scenario& scenario, const engine::Abilities& abilities,
    Draws& draws) {
    std::uint64_t sum = 0;
    for (const FaultWeights::Weight& one : weights.weights)
        if (is_possible(one.kind, abilities)) sum += one.weight;
    if (sum == 0) return std::nullopt;
    std::uint64_t at = draws.between(0, sum - 1);
    for (const FaultWeights::Weight& one : weights.weights) {
        if (!is_possible(one.kind, abilities)) continue;
        if (at < one.weight && !has_ends(one.kind, scenario.nodes)) break;
        if (at < one.weight) return fault_of_kind(one.kind, scenario, draws);
        at -= one.weight;
    }
    return std::nullopt;
}

std::string_view to_string(StrategyKind kind) noexcept {
    return strategy_names[static_cast<std::size_t>(kind)];
}

std::optional<StrategyKind> strategy_from(std::string_view word) noexcept {
    for (const StrategyKind kind : all_strategies)
        if (to_string(kind) == word) return kind;
    return std::nullopt;
}

bool FaultWeights::allows(FaultKind kind) const {
    return std::ranges::any_of(
        weights, [kind](const Weight& one) { return one.kind == kind && one.weight > 0; });
}

FaultWeights FaultWeights::usual() {
    return {
        .weights = {
            {FaultKind::crash, 6},
            {FaultKind::split, 6},
            {FaultKind::isolate, 4},
            {FaultKind::link, 4},
            {FaultKind::pause, 3},
            {FaultKind::delay, 3},
            {FaultKind::restart, 2},
            {FaultKind::reorder, 2},
            {FaultKind::duplicate, 2},
            {FaultKind::loss, 2},
            {FaultKind::burst, 1},
            {FaultKind::flap, 1},
            {FaultKind::clock, 1}}};
}

bool can_draw(
    const FaultWeights& weights, const Scenario& scenario, const engine::Abilities& abilities) {
    return std::ranges::any_of(weights.weights, [&](const FaultWeights::Weight& one) {
        return one.weight > 0 && is_possible(one.kind, abilities) &&
               has_ends(one.kind, scenario.nodes);
    });
}

namespace {

/// For messages: every kind that has a weight.
std::string drawn_kinds() {
    std::vector<std::string_view> names;
    for (const FaultKind kind : all_fault_kinds)
        if (is_drawn(kind)) names.push_back(to_string(kind));
    return strings::joined(names);
}

} // namespace

Result<FaultWeights> FaultWeights::parse(std::string_view text) {
    FaultWeights parsed;
    while (!text.empty()) {
        const std::size_t comma = text.find(',');
        const std::string_view one = text.substr(0, comma);
        text.remove_prefix(comma == std::string_view::npos ? text.size() : comma + 1);
        const std::size_t equals = one.find('=');
        const auto kind = fault_kind_from(one.substr(0, equals));
        if (equals == std::string_view::npos || !kind || !is_drawn(*kind)) {
            return Error{
                Errc::invalid_argument, 0,
                "\"" + std::string(one) +
                    "\" is no weight; write for example crash=5,pause=1, of " + drawn_kinds()};
        }
        PROMTACT_TRY_ASSIGN(const std::uint64_t weight, parse_u64(one.substr(equals + 1)));
        if (weight > 1'000'000) return Error{Errc::out_of_range, 0, "a weight is at most 1000000"};
        std::erase_if(parsed.weights, [&kind](const Weight& old) { return old.kind == *kind; });
        parsed.weights.push_back({*kind, static_cast<std::uint32_t>(weight)});
    }
    if (std::ranges::any_of(parsed.weights, [](const Weight& one) { return one.weight > 0; }))
        return parsed;
    FaultWeights rest = usual();
    for (Weight& one : rest.weights)
        if (std::ranges::count(parsed.weights, one.kind, &Weight::kind) > 0) one.weight = 0;
    return rest;
}

std::string text_of(const StrategyOptions& options) {
    std::string text = format_text("{}, {} faults of", to_string(options.kind), options.faults);
    for (const FaultWeights::Weight& one : options.weights.weights)
        text += format_text(" {}={}", to_string(one.kind), one.weight);
    return format_text("{}, delays up to {}, {} changes", text, options.delay_max, options.changes);
}

Case plan(
    const StrategyOptions& options, const Scenario& scenario, const engine::Abilities& abilities,
    std::uint64_t seed) {
    Case run{.scenario = scenario};
    run.scenario.seed = seed;
    // What is expected of one run says nothing about others.
    const bool mixed = options.kind == StrategyKind::mixed;
    const bool same = mixed ? !adds_mixed_faults(options, seed)
                            : options.kind == StrategyKind::random && options.faults == 0;
    if (!same || seed != scenario.seed) run.scenario.expect.trace.reset();
    run.faults_due = scenario.faults.size();
    FaultWeights weights = options.weights;
    if (options.kind == StrategyKind::swarm) weights = swarmed(run.scenario, options, seed);
    if (keeps_order(scenario)) {
        run.scenario.duplicate = scenario.duplicate;
        std::erase_if(weights.weights, [](const FaultWeights::Weight& one) {
            return one.kind == FaultKind::delay || one.kind == FaultKind::reorder ||
                   one.kind == FaultKind::duplicate;
        });
    }
    if (!mixed) add_faults(run.scenario, weights, abilities, options.faults, seed);
    if (mixed && !same) {
        add_mixed_faults(run.scenario, weights, abilities, options.faults);
        run.faults_due = 0; // these may mask the scenario's faults, which fire in the other seeds
    }
    if (options.kind == StrategyKind::pct) add_priorities(run.scenario, options.changes, seed);
    add_order_guards(run, scenario.faults.size());
    return run;
}

namespace {

bool uses_nemesis(
    const StrategyOptions& options, const Scenario& scenario, const Protocol& protocol,
    std::uint64_t seed) {
    // That of a sim::Node or node program adds only operations, which suit any strategy.
    const bool suits = options.kind == StrategyKind::swarm || adds_mixed_faults(options, seed) ||
                       has_fixed_bounds(protocol);
    return suits && protocol.nemesis && setting_of(scenario, "nemesis", 0) > 0;
}

} // namespace

bool plan_runs_protocol(
    const StrategyOptions& options, const Scenario& scenario, const Protocol& protocol,
    std::uint64_t seed) {
    const Case run = plan(options, scenario, protocol.abilities, seed);
    return uses_nemesis(options, scenario, protocol, seed) ||
           pursuing_faults(options, protocol, seed) > 0 ||
           std::ranges::any_of(run.scenario.faults, scenario::names_role);
}

Case plan(
    const StrategyOptions& options, const Scenario& scenario, const Protocol& protocol,
    std::uint64_t seed) {
    Case run = plan_by_step(options, scenario, protocol, seed);
    pursue(options, protocol, run);
    return run;
}

Case plan_by_step(
    const StrategyOptions& options, const Scenario& scenario, const Protocol& protocol,
    std::uint64_t seed) {
    const std::size_t own = scenario.faults.size();
    const std::uint32_t pursuing = pursuing_faults(options, protocol, seed);
    StrategyOptions by_step = options;
    by_step.faults -= pursuing;
    engine::Abilities abilities = protocol.abilities;
    if (pursuing > 0) abilities.leader = false; // the pursuit finds the leader without another run
    Case run = plan(by_step, scenario, abilities, seed);
    if (uses_nemesis(options, scenario, protocol, seed)) {
        remove_order_guards(run, own);
        protocol.nemesis(run, setting_of(scenario, "nemesis", 0));
        add_order_guards(run, own);
    }
    const bool mixed = adds_mixed_faults(options, seed);
    if (mixed) keep_nodes_down(run, scenario, protocol, options.weights);
    if (mixed && has_fixed_bounds(protocol)) add_torn_writes(run, options.weights);
    if (mixed || (options.kind == StrategyKind::swarm && has_fixed_bounds(protocol)))
        omit_late_restarts(run, own);
    aim_faults(protocol, run);
    if (!mixed) return run;
    // An added fault that found no leader would only clutter the case.
    run = numbered(std::move(run));
    keep_faults(run, [id = run.fault_ids.data(), own](const Fault& fault) mutable {
        return *id++ < own || !scenario::names_role(fault);
    });
    return run;
}

} // namespace promtact::sim
