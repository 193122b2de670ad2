// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include "case_edits_internal.hpp"
#include "liveness_premise_internal.hpp"
#include "node/progress_internal.hpp"
#include "report/stall_internal.hpp"
#include "sweep/slow_network_internal.hpp"

namespace promtact::sim {
namespace {

auto crash_count(const Case& run) {
    return std::ranges::count_if(run.scenario.faults, is_crash_kind, &Fault::kind);
}

/// The longest delay of a message that is sent when the bound counts.
std::uint64_t slowest_from(const Protocol& protocol, const Case& run, Step from) {
    std::uint64_t slowest = 0;
    if (!run.fates || run.fates->empty()) return slowest;
    if (run.scenario.key == DecisionKey::index) // which does not say when a message is sent
        return slowest_from(protocol, with_fates_by_time(protocol, run), from);
    for (const auto& [key, fate] : *run.fates)
        if (step_of(key) >= from.value()) slowest = std::max(slowest, fate.delay);
    return slowest;
}

} // namespace

LivenessPremise::LivenessPremise(const Protocol& protocol, Case failing, const PropertyCount& bound)
    : protocol_(&protocol), failing_(std::move(failing)), bound_(bound.name), from_(*bound.from) {
    if (!has_fixed_bounds(protocol)) return;
    delay_max_ = std::max(
        failing_.scenario.max_delay.value,
        slowest_from(protocol, with_fates(protocol, failing_), from_));
}

std::optional<LivenessPremise>
LivenessPremise::of(const Protocol& protocol, const Case& failing, const RunReport& report) {
    const PropertyCount* bound = missed_bound(report);
    if (bound == nullptr || bound->any_workload) return std::nullopt;
    return LivenessPremise(protocol, failing, *bound);
}

bool LivenessPremise::holds(const Case& candidate, const RunReport& report) {
    const PropertyCount* bound = missed_bound(report);
    if (bound == nullptr) return false;
    // Slow messages outlast the fault that made them, and would make a correct protocol miss it.
    if (delay_max_ != UINT64_MAX && slowest_from(*protocol_, candidate, *bound->from) > delay_max_)
        return false;
    if (candidate.scenario.workload != failing_.scenario.workload &&
        !stalls_for_good(candidate, report))
        return false;
    // A crash can help: it frees the waiting clients, and may be what the bound is about.
    if (*bound->from >= from_ && crash_count(candidate) == crash_count(failing_)) return true;
    const auto [known, added] = met_undisturbed_.try_emplace(*bound->from);
    if (added) known->second = is_met_undisturbed(*bound);
    return known->second;
}

bool LivenessPremise::allows_other_workloads() const {
    return bound_ == detail::progress_property;
}

/// A correct protocol may drop a request while it starts, recovers or loses messages, and fewer
/// clients may then all wait. So the nodes must have served this workload, and then stop for good.
bool LivenessPremise::stalls_for_good(Case candidate, const RunReport& report) const {
    const Step failure = failure_step(report);
    candidate.scenario.steps = failure.value() + 3 * Clients::patience;
    candidate.scenario.workload->end = end_of_run;
    const Timeline timeline = timeline_of(*protocol_, candidate);
    if (failure_step(timeline.report) != failure || !is_lasting(timeline, stall_of(timeline)))
        return false;
    Step calm = *missed_bound(report)->from;
    const Causes causes = causes_of(timeline);
    if (candidate.scenario.workload->clients < failing_.scenario.workload->clients &&
        !causes.moments.empty())
        calm = std::max(calm, timeline.moments[causes.moments.back()].event.time);
    return std::ranges::any_of(timeline.operations, [&](const auto& entry) {
        const ClientSpan& span = entry.second;
        return span.answer && span.answer->done && span.begin_step >= calm &&
               span.end_step <= failure;
    });
}

/// The control: if the same workload meets the same deadline without any disturbance, then those
/// that the candidate has are the cause of its failure.
bool LivenessPremise::is_met_undisturbed(const PropertyCount& bound) {
    Case calm = failing_;
    calm.fates.emplace();
    calm.fault_ids.clear();
    calm.scenario.restart_every = {};
    calm.scenario.steps = std::max<std::uint64_t>(bound.deadline->value(), 1);
    calm.scenario.faults.clear();
    if (*bound.from > Step(0)) { // it never fires, and opens the window at the same step
        calm.scenario.faults.push_back(
            {.kind = FaultKind::loss,
             .end = *bound.from,
             .params = LossParams{.probability = Ppm{}}});
    }
    if (!protocol_->problems(calm).empty()) return false;
    const RunReport report = run_case(*protocol_, calm, {.until_kept = bound_});
    const PropertyCount* again = find_property(report.properties, bound_);
    return !report.stop && again != nullptr && again->unchecked.empty();
}

} // namespace promtact::sim
