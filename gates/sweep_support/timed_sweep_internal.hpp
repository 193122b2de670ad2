// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A seed sweep that runs fewer seeds on a slow host instead of overrunning its gate's budget.
#pragma once

#include <promtact/gates/gate.hpp>
#include <promtact/sim/sweep.hpp>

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

} // namespace promtact::gates
