// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A seed sweep that runs fewer seeds on a slow host instead of overrunning its gate's budget.
#pragma once

#include <algorithm>
#include <string>

#include <promtact/base/numbers.hpp>
#include <promtact/gates/gate.hpp>
#include <promtact/gates/resource_limits.hpp>
#include <promtact/sim/sweep.hpp>

#include "body_internal.hpp"

namespace promtact::gates {

/// Errors: those of sim::sweep; unsupported if the seeds that fit are too few to reach the goals.
inline Result<sim::SweepReport> timed_sweep(
    const GateContext& context, const sim::Protocol& protocol, const Scenario& scenario,
    sim::SweepOptions options) {
    // The control stops at its first failure, and must get that far.
    if (!context.sabotaged()) options.interrupted = [&] { return context.out_of_time(); };
    PROMTACT_TRY_ASSIGN(sim::SweepReport report, sim::sweep(protocol, scenario, options));
    if (report.done == report.seeds || !report.failures.empty()) return report;
    report.seeds = report.done;
    if (report.verdict() == engine::Verdict::pass) return report;
    return Error{
        Errc::unsupported, 0,
        "inconclusive: only " + std::to_string(report.done) + " seeds fit the time budget; " +
            report.text()};
}

/// What a sweep gate runs.
struct SweepPlan {
    Scenario scenario{};
    std::uint64_t seeds = 0;
    std::uint32_t faults = 0;
    /// Faults end in the first four fifths of a run, so this is over 5 times the liveness bound.
    std::uint64_t liveness_steps = 0;
};

/// Short runs find the most safety violations per second, but end before a liveness deadline. So
/// one long run, which reaches it, is added for every 20 short ones.
inline Result<GateReport>
run_sweep_gate(const GateContext& context, const sim::Protocol& protocol, const SweepPlan& plan) {
    const auto sweep = [&](const Scenario& scenario, std::uint64_t seeds) {
        return timed_sweep(
            context, protocol, scenario,
            {.strategy = {.kind = sim::StrategyKind::swarm, .faults = plan.faults},
             .first = context.options().seed,
             .seeds = seeds,
             .jobs = worker_processes()});
    };
    GateReport report{.verdict = Verdict::pass};
    report.parameters = {{"seeds", plan.seeds}, sample_parameter(context)};
    const auto failed = [&report](const sim::SweepReport& found) {
        if (found.verdict() == engine::Verdict::pass) return false;
        report.verdict = Verdict::fail;
        report.reason = found.text();
        if (!found.failures.empty()) {
            report.reason = "seed " + format_seed(found.failures.front().seed) + " of " +
                            std::to_string(found.scenario.steps) + " steps: " + found.text();
        }
        return true;
    };

    context.step("liveness sweep");
    Scenario lengthened = plan.scenario;
    lengthened.steps = plan.liveness_steps;
    lengthened.settings.push_back({std::string(sim::require_liveness_setting), 1});
    PROMTACT_TRY_ASSIGN(const sim::SweepReport live, sweep(lengthened, plan.seeds / 20));
    if (failed(live)) return report;
    std::uint64_t recovered = live.totals.seeds;
    for (const sim::PropertyTotal& property : live.totals.properties) {
        if (property.kind == sim::PropertyKind::liveness)
            recovered = std::min(recovered, property.checked);
    }

    context.step("sweep");
    PROMTACT_TRY_ASSIGN(const sim::SweepReport found, sweep(plan.scenario, plan.seeds));
    report.measurements = {
        count_measurement("seeds", "run", found.totals.seeds),
        count_measurement("steps", "of all seeds", found.totals.steps),
        count_measurement("deliveries", "of all seeds", found.totals.deliveries),
        count_measurement("twins", "seeds run twice and compared", found.totals.twins),
        count_measurement("recovered", "further, long runs that decided liveness", recovered)};
    if (failed(found)) return report;
    report.summary = std::to_string(found.totals.seeds) + " seeds, " +
                     std::to_string(found.totals.deliveries) + " deliveries: no violation; " +
                     std::to_string(recovered) + " long runs recovered in time";
    return report;
}

} // namespace promtact::gates
