// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/sim/clients.hpp>

#include "node/progress_internal.hpp"
#include "slow_network_internal.hpp"
#include "undecided_seeds_internal.hpp"

namespace promtact::sim {

namespace {

/// all_bounds: also those that depend on the workload
std::optional<std::uint64_t> steps_for_open_bounds(const RunReport& report, bool all_bounds) {
    if (report.verdict != engine::Verdict::vacuous) return std::nullopt;
    const std::uint64_t end = report.end.step.value();
    std::uint64_t steps = end;
    for (const PropertyCount& one : report.properties) {
        if (!one.required || !one.open || !one.from || !one.deadline) continue;
        if (!one.any_workload && !all_bounds) continue;
        std::uint64_t more = one.name == detail::progress_property ? detail::stall_proof_steps : 1;
        // The final reads begin at the deadline, and a member has this long to serve them.
        if (one.any_workload) more = std::max(*one.deadline - *one.from, Clients::patience);
        steps = std::max(steps, std::max(end, one.deadline->value()) + more);
    }
    constexpr std::uint64_t cheap_steps = 10'000;
    if (steps == end || steps - end > std::max(2 * end, cheap_steps)) return std::nullopt;
    return steps;
}

/// only_failure: nothing is replaced unless the longer run fails
bool replace_with_longer(
    const Protocol& protocol, std::uint64_t steps, bool only_failure, Case& run,
    RunReport& report) {
    Case longer = run;
    longer.scenario.expect = {};
    longer.scenario.steps = steps;
    if (!protocol.problems(longer).empty()) return false;
    RunReport again = run_case(protocol, longer);
    if (only_failure && !again.stop) return false;
    run = std::move(longer);
    report = std::move(again);
    return true;
}

} // namespace

std::optional<std::uint64_t> steps_to_decide(const Protocol& protocol, const RunReport& report) {
    return has_fixed_bounds(protocol) ? steps_for_open_bounds(report, false) : std::nullopt;
}

bool fails_in_overtime(const Protocol& protocol, Case& run, RunReport& report) {
    const std::optional<std::uint64_t> steps = steps_to_decide(protocol, report);
    return steps && replace_with_longer(protocol, *steps, true, run, report);
}

bool runs_to_deadlines(const Protocol& protocol, Case& run, RunReport& report) {
    constexpr int attempts = 3; // meeting one bound can start another
    int done = 0;
    for (; done < attempts; ++done) {
        const std::optional<std::uint64_t> steps = steps_for_open_bounds(report, true);
        if (!steps || !replace_with_longer(protocol, *steps, false, run, report)) break;
    }
    return done > 0;
}

} // namespace promtact::sim
