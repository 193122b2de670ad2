// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/raft_sim/protocol.hpp>

#include "declarations_internal.hpp"
#include "support/sweep/timed_sweep_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view raft_sweep_qualified[] = {"raft", "engine"};
constexpr std::uint64_t raft_sweep_seeds_quick = 400;
constexpr std::uint64_t raft_sweep_seeds_full = 100'000;

/// Clients with sessions on a network that loses, delays and copies; the faults are drawn.
Scenario raft_sweep_scenario() {
    Scenario one{
        .name = "raft_sweep",
        .nodes = 5,
        .steps = 1500,
        .drop = Ppm(30'000),
        .max_delay = {4},
        .duplicate = Ppm(10'000)};
    one.workload = {.clients = 4, .keys = 2, .sessions = true, .end = Step(600)};
    return one;
}

} // namespace

const GateInfo raft_sweep_info{
    .id = "raft_sweep",
    .revision = 2,
    .tier = Tier::protocol,
    .title = "Raft: a seed sweep violates no property",
    .qualifies = raft_sweep_qualified,
    .budget = std::chrono::seconds{10},
    .full_budget = std::chrono::minutes{60},
    .establishes = "for every seed run, 5 members with slow disks, message loss, delay, "
                   "duplication, partitions, crashes, pauses and clock faults are safe and "
                   "linearizable; in further long runs with a timely network they converge and "
                   "serve again after the faults end",
    .does_not_establish = "anything about schedules that no seed of the sweep leads to, nor about "
                          "the store on a real log: the disks are a model",
    .control = "disks_forget",
    .control_breaks =
        "a crash loses the newest batch although it was reported durable; the sweep must find it",
    .remedy = "run promtact sweep with the seed of the reason, which shrinks the failure"};

Result<GateReport> run_raft_sweep(const GateContext& context) {
    const std::uint64_t seeds = context.quick() ? raft_sweep_seeds_quick : raft_sweep_seeds_full;
    const sim::Protocol protocol = raft_sim::protocol(context.sabotaged());
    return run_sweep_gate(
        context, protocol,
        {.scenario = raft_sweep_scenario(), .seeds = seeds, .faults = 3, .liveness_steps = 8000});
}

} // namespace promtact::gates
