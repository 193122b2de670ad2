// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <memory>
#include <string>

#include <promtact/base/text/format.hpp>
#include <promtact/sim/protocol.hpp>
#include <promtact/sim/strategy.hpp>
#include <promtact/sim/twin.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"

#include <paxos/cluster.hpp>

namespace promtact::gates {
namespace {

constexpr std::string_view determinism_twin_qualified[] = {"engine"};
constexpr std::uint64_t twin_seeds_quick = 60;
constexpr std::uint64_t twin_seeds_full = 2000;

Scenario twin_scenario() {
    return {
        .name = "determinism_twin",
        .nodes = 5,
        .steps = 800,
        .drop = Ppm(50'000),
        .max_delay = {8},
        .duplicate = Ppm(20'000),
        .propose_every = {11}};
}

/// Paxos; sabotaged, its proposers ask the wall clock for their values.
sim::Protocol paxos_protocol(bool sabotaged) {
    using Parts = sim::Parts<paxos::Cluster>;
    Parts parts;
    parts.make = [](const Scenario& scenario) {
        return std::make_unique<paxos::Cluster>(scenario.nodes);
    };
    parts.propose = [sabotaged](Parts::Engine& engine, paxos::Cluster& cluster, std::uint64_t n) {
        const auto ids = std::as_const(cluster).nodes();
        const NodeId proposer = ids[static_cast<std::size_t>((n - 1) % ids.size())];
        std::uint64_t value = n;
        if (sabotaged) {
            value = static_cast<std::uint64_t>(
                std::chrono::steady_clock::now().time_since_epoch().count());
        }
        if (engine.runs(proposer)) cluster.at(proposer).propose(value);
    };
    return sim::protocol<paxos::Cluster>("paxos", std::move(parts));
}

} // namespace

const GateInfo determinism_twin_info{
    .id = "determinism_twin",
    .tier = Tier::protocol,
    .title = "Simulation: a seed gives the same run on any heap layout",
    .qualifies = determinism_twin_qualified,
    .budget = std::chrono::seconds{5},
    .full_budget = std::chrono::minutes{10},
    .establishes = "a run with random faults, repeated in one process with a different heap layout "
                   "and content, has the same events in the same order",
    .does_not_establish =
        "that other protocols are deterministic: sweep and --twin look at those; nor that runs are "
        "equal on another kind of machine: golden traces are tests",
    .control = "wall_clock",
    .control_breaks = "proposers take their values from the wall clock; the first event that "
                      "differs must be named",
    .remedy = "run the seed of the reason with promtact simulate --twin and report the event"};

Result<GateReport> run_determinism_twin(const GateContext& context) {
    const std::uint64_t seeds = context.quick() ? twin_seeds_quick : twin_seeds_full;
    const sim::Protocol protocol = paxos_protocol(context.sabotaged());
    const sim::StrategyOptions strategy{.kind = sim::StrategyKind::swarm, .faults = 4};
    GateReport report;
    std::uint64_t runs = 0;
    std::uint64_t events = 0;
    context.step("runs");
    for (; runs < seeds && report.reason.empty(); ++runs) {
        if (runs > 0 && context.out_of_time()) break;
        const std::uint64_t seed = context.options().seed + runs;
        const sim::Case run = plan(strategy, twin_scenario(), protocol.abilities, seed);
        const sim::TwinReport twins = run_twice(protocol, run);
        events += twins.report.end.event;
        if (twins.divergence)
            report.reason = "seed " + std::to_string(seed) + ": " + twins.divergence->text;
    }
    context.step("check the results");
    report.parameters = {{"seeds", seeds}, sample_parameter(context)};
    report.measurements = {
        {"runs", "count", "each twice", Scalar{runs}},
        {"events", "count", "compared one by one", Scalar{events}}};
    if (report.reason.empty() && events < runs * 100)
        report.reason = "only " + std::to_string(events) + " events were compared";
    return concluded(
        std::move(report),
        format_text("{} runs repeated, {} events: identical traces", runs, events));
}

} // namespace promtact::gates
