// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "seed_sweep/gate.hpp"

#include <string>

#include <promtact/base/numbers.hpp>
#include <promtact/gates/resource_limits.hpp>
#include <promtact/sim/sweep.hpp>

#include "scalar_internal.hpp"
#include "sweep_support/timed_sweep_internal.hpp"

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
    .tier = Tier::protocol,
    .title = "Simulation: a Paxos seed sweep violates no property",
    .qualifies = seed_sweep_qualified,
    .budget = std::chrono::seconds{10},
    .full_budget = std::chrono::minutes{20},
    .establishes = "for every seed run, Paxos with competing proposers and random faults keeps its "
                   "promises, chooses one value and makes progress after the faults end",
    .does_not_establish = "anything about schedules that no seed of the sweep leads to",
    .control = "promise_not_durable",
    .control_breaks = "acceptors forget their promises in a crash; the sweep must find it",
    .remedy = "run promtact sweep with the seed of the reason, which shrinks the failure"};

Result<GateReport> run_seed_sweep(const GateContext& context) {
    const std::uint64_t seeds = context.quick() ? paxos_seeds_quick : paxos_seeds_full;
    const sim::Protocol protocol = paxos::protocol({.promise_not_durable = context.sabotaged()});
    context.step("sweep");
    PROMTACT_TRY_ASSIGN(
        const sim::SweepReport found,
        timed_sweep(
            context, protocol, paxos_scenario(),
            {.strategy = {.kind = sim::StrategyKind::swarm, .faults = 4},
             .first = context.options().seed,
             .seeds = seeds,
             .jobs = worker_processes()}));
    context.step("check the results");
    GateReport report{.verdict = Verdict::pass};
    report.parameters = {
        {"seeds", seeds}, {"sample", std::string(to_string(context.options().sample))}};
    report.measurements = {
        count_measurement("seeds", "run", found.totals.seeds),
        count_measurement("steps", "of all seeds", found.totals.steps),
        count_measurement("deliveries", "of all seeds", found.totals.deliveries),
        count_measurement("twins", "seeds run twice and compared", found.totals.twins)};
    if (found.verdict() != engine::Verdict::pass) {
        report.verdict = Verdict::fail;
        report.reason = found.text();
        if (!found.failures.empty()) {
            report.reason =
                "seed " + format_seed(found.failures.front().seed) + ": " + found.text();
        }
        return report;
    }
    report.summary = std::to_string(found.totals.seeds) + " seeds, " +
                     std::to_string(found.totals.deliveries) + " deliveries: no violation";
    return report;
}

} // namespace promtact::gates
