// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>
#include <utility>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/sim/apart.hpp>
#include <promtact/sim/shrink.hpp>

#include "case_edits_internal.hpp"
#include "node/progress_internal.hpp"
#include "program/program_internal.hpp"
#include "run/link_order_internal.hpp"
#include "scaled_scenarios_internal.hpp"

namespace promtact::sim {
namespace {

/// Enough for a request, a fault and another request. Longer miniatures leave time for timeouts.
constexpr std::uint64_t miniature_steps_min = 12;

std::uint64_t cost_of_run(const Scenario& scenario) {
    return scenario.steps * scenario.nodes;
}

/// With one client, on the same network. What fails here has the least to remove.
Scenario without_faults(Scenario scenario) {
    std::erase_if(scenario.faults, [](const Fault& fault) { return !orders_links(fault); });
    scenario.restart_every = {};
    if (scenario.workload) scenario.workload->clients = scenario.workload->keys = 1;
    return scenario;
}

} // namespace

Scenario scaled_down(const Scenario& whole, std::uint32_t nodes, std::uint64_t divisor) {
    Case run{.scenario = whole};
    while (run.scenario.nodes > nodes)
        run = without_node(run, NodeId(run.scenario.nodes));
    const auto scaled = [divisor](std::uint64_t steps) {
        return steps == 0 ? 0 : (steps - 1) / divisor + 1;
    };
    const auto scale_window = [&](auto& planned) {
        planned.start = Step(scaled(planned.start.value()));
        if (planned.end != end_of_run)
            planned.end = std::max(Step(scaled(planned.end.value())), planned.start + 1);
    };
    Scenario& small = run.scenario;
    small.steps = scaled(small.steps);
    small.restart_every.value = scaled(small.restart_every.value);
    small.expect.trace.reset();
    for (Fault& fault : small.faults)
        if (!orders_links(fault)) scale_window(fault);
    std::ranges::for_each(small.operations, scale_window);
    if (small.workload) scale_window(*small.workload);
    return std::move(small);
}

bool fails_final_check(const Case& run, const RunReport& report) {
    return report.end.step >= Step(run.scenario.steps) &&
           report.clients.history.verdict != HistoryReport::Verdict::broken;
}

ScaledScenarios::ScaledScenarios(
    const Protocol& protocol, const Scenario& scenario, const StrategyOptions& strategy,
    const SweepFailure& failure)
    : protocol_(protocol), strategy_(strategy), failure_(failure),
      whole_cost_(cost_of_run(scenario)) {
    PROMTACT_ASSERT(whole_cost_ > 0);
    constexpr std::uint64_t ratio = 3; // of the steps of one miniature to those of the next
    for (const std::uint32_t nodes : std::set<std::uint32_t>{1, 2, 3, scenario.nodes}) {
        if (nodes > scenario.nodes) break;
        for (std::uint64_t by = ratio; scenario.steps / by >= miniature_steps_min; by *= ratio) {
            const Case small = numbered({.scenario = scaled_down(scenario, nodes, by)});
            // Only what a file can hold is of use.
            if (!read_recording(write_recording({.protocol = protocol.name, .run = small}), ""))
                break;
            if (by == ratio && nodes < scenario.nodes && !survives(small.scenario)) break;
            if (!protocol.problems(small).empty()) continue;
            all_.push_back({small.scenario});
            const Scenario bare = without_faults(small.scenario);
            if (nodes > 1 && protocol.problems({.scenario = bare}).empty())
                all_.push_back({bare, false});
        }
    }
}

Case ScaledScenarios::next_case(const Miniature& one) const {
    constexpr std::uint64_t steps_per_fault = 6; // with more faults, nothing else happens
    StrategyOptions strategy = strategy_;
    strategy.faults = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(strategy.faults, one.scenario.steps / steps_per_fault));
    if (!one.draws_faults || !can_draw(strategy.weights, one.scenario, protocol_.abilities))
        strategy.faults = 0;
    return plan(strategy, one.scenario, protocol_, failure_.seed + one.seeds);
}

bool ScaledScenarios::is_other_error(const Outcome& outcome) const {
    return (outcome.verdict == engine::Verdict::error || program::is_hang(outcome)) &&
           !same_failure(outcome, failure_.outcome);
}

/// Code that was not written for so few nodes may crash, or look for a peer forever. That must not
/// end the shrinking, so a child process tries it first.
bool ScaledScenarios::survives(const Scenario& scenario) const {
    if (protocol_.name.starts_with(program::name_prefix)) return true; // it has its own processes
    const auto probe = [&](const Tell& tell) {
        const UniqueFd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
        ::dup2(null.get(), STDERR_FILENO);
        ::prctl(PR_SET_DUMPABLE, 0);
        const rlimit second{1, 1};
        static_cast<void>(::setrlimit(RLIMIT_CPU, &second));
        if (!protocol_.problems({.scenario = scenario}).empty()) return;
        const Case run = next_case({scenario});
        if (protocol_.problems(run).empty() &&
            !is_other_error(outcome_of(run_case(protocol_, run))))
            tell("survived");
    };
    const Result<Apart> child = apart(probe, InterruptGuard::seen);
    return child && !child->told.empty();
}

std::optional<Case> ScaledScenarios::try_next() {
    PROMTACT_ASSERT(!all_.empty());
    Miniature& one = *std::ranges::min_element(all_, {}, [](const Miniature& other) {
        return (other.seeds + 1) * cost_of_run(other.scenario);
    });
    Case run = next_case(one);
    ++one.seeds;
    work_ += cost_of_run(one.scenario);
    if (!protocol_.problems(run).empty()) return std::nullopt;
    const RunReport report = detail::run_without_probe(protocol_, run, {});
    const Outcome outcome = outcome_of(report);
    if (is_other_error(outcome)) {
        std::erase_if(all_, [&run](const Miniature& other) {
            return other.scenario.nodes == run.scenario.nodes;
        });
    }
    if (fails_final_check(run, report) || !same_failure(outcome, failure_.outcome))
        return std::nullopt;
    return run;
}

} // namespace promtact::sim
