// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "declarations_internal.hpp"
#include "support/sweep/timed_sweep_internal.hpp"

#include <paxos/protocol.hpp>

namespace promtact::gates {
namespace {

constexpr std::string_view seed_sweep_qualified[] = {"engine"};
constexpr std::uint64_t paxos_seeds_quick = 1000;
constexpr std::uint64_t paxos_seeds_full = 200'000;

Scenario paxos_scenario() {
    return {
        .name = "seed_sweep",
        .nodes = 5,
        .steps = 1500,
        .drop = Ppm(50'000),
        .max_delay = {10},
        .propose_every = {11}};
}

} // namespace

const GateInfo seed_sweep_info{
    .id = "seed_sweep",
    .revision = 2,
    .tier = Tier::protocol,
    .title = "Simulation: a Paxos seed sweep violates no property",
    .qualifies = seed_sweep_qualified,
    .budget = std::chrono::seconds{10},
    .full_budget = std::chrono::minutes{20},
    .establishes = "for every seed run, Paxos with competing proposers and random faults keeps its "
                   "promises and chooses one value; further long runs choose one within a bound "
                   "after the faults end",
    .does_not_establish = "anything about schedules that no seed of the sweep leads to",
    .control = "promise_not_durable",
    .control_breaks = "acceptors forget their promises in a crash; the sweep must find it",
    .remedy = "run promtact sweep with the seed of the reason, which shrinks the failure"};

Result<GateReport> run_seed_sweep(const GateContext& context) {
    const std::uint64_t seeds = context.quick() ? paxos_seeds_quick : paxos_seeds_full;
    const sim::Protocol protocol = paxos::protocol({.promise_not_durable = context.sabotaged()});
    return run_sweep_gate(
        context, protocol,
        {.scenario = paxos_scenario(), .seeds = seeds, .faults = 4, .liveness_steps = 11000});
}

} // namespace promtact::gates
