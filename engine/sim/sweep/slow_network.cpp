// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/consistency/operators.hpp>
#include <promtact/engine/duration.hpp>

#include "coverage_internal.hpp"
#include "node/host_internal.hpp"
#include "run/link_order_internal.hpp"
#include "shrink/case_edits_internal.hpp"
#include "slow_network_internal.hpp"
#include "undecided_seeds_internal.hpp"

namespace promtact::sim {
namespace {

/// After a step, chance loses and copies no message, and none takes longer than the limit plus the
/// fixed delays of its link. Records every fate. Lifetime: the scenario outlives it.
class DelayLimit final : public engine::FateEditor {
  public:
    DelayLimit(const Scenario& scenario, Step after, std::uint64_t limit)
        : scenario_(scenario), after_(after), limit_(limit), order_(scenario),
          tick_ns_(engine::config_of(scenario).tick_ns) {}

    void end_step(Step step) { now_ = step + 1; }
    void edit(const engine::FateKey& key, engine::Fate& fate) override {
        if (now_ > after_) {
            if (fate.lost.id == engine::Cause::chance) {
                fate.lost = {};
                fate.delay = fixed_delay(key) + limit_;
            }
            if (fate.copied.id == engine::Cause::chance) {
                fate.copied = {};
                fate.copy_delay = 0;
            }
            const std::uint64_t fixed = fixed_delay(key);
            for (std::uint64_t* delay : {&fate.delay, &fate.copy_delay})
                if (*delay > fixed) *delay = fixed + (*delay - fixed) % (limit_ + 1);
        }
        order_.enforce(key, now_, fate);
        recorder_.edit(key, fate);
    }
    [[nodiscard]] const engine::FateBook& book() const { return recorder_.book(); }

  private:
    [[nodiscard]] std::uint64_t fixed_delay(const engine::FateKey& key) const {
        std::uint64_t steps = 0;
        for (const Fault& fault : scenario_.faults) {
            const auto* delay = std::get_if<DelayParams>(&fault.params);
            if (delay != nullptr && delay->shape == DelayShape::fixed &&
                applies_to(fault, key, now_))
                steps += engine::in_steps(delay->base, tick_ns_);
        }
        return steps;
    }

    const Scenario& scenario_;
    Step after_;
    std::uint64_t limit_;
    LinkOrder order_;
    std::uint64_t tick_ns_;
    Step now_{1};
    engine::FateRecorder recorder_{};
};

/// The bound that the run missed, or that keeps a sweep from passing; nullptr if there is none.
const PropertyCount* bound_in_question(const RunReport& report) {
    const auto found = std::ranges::find_if(report.properties, [&](const PropertyCount& one) {
        if (one.kind != PropertyKind::liveness) return false;
        if (!report.stop) return one.required && one.open && detail::is_about_progress(one.name);
        return report.stop->violation && report.stop->violation->property == one.name;
    });
    return found == report.properties.end() ? nullptr : &*found;
}

/// How many steps the nodes get to recover.
std::uint64_t recovery_steps(const RunReport& report, const PropertyCount& missed) {
    std::uint64_t steps = 0;
    for (const PropertyCount& one : report.properties) {
        if (one.from && one.deadline && !detail::is_about_progress(one.name))
            steps = std::max(steps, *one.deadline - *one.from);
    }
    return steps + (detail::is_about_progress(missed.name) ? detail::stall_proof_steps : 1);
}

/// If it fails, `run` gets the fates that repeat the failure.
RunReport run_faster_after(const Protocol& protocol, Case& run, Step after, std::uint64_t delay) {
    DelayLimit limit(run.scenario, after, delay);
    RunReport report = detail::run_without_probe(
        protocol, run, {.editor = &limit, .after_step = [&limit](const Session& session) {
                            limit.end_step(session.place().step);
                        }});
    if (report.stop) run.fates = limit.book();
    return report;
}

bool is_unsettled(const PropertyCount& property) {
    return property.waived && property.any_workload;
}

/// Makes the bounds count from that step, by a fault that never fires.
Case healed_from(const Case& run, Step healed) {
    Case longer = run;
    longer.scenario.expect = {};
    add_fault(longer, {.kind = FaultKind::loss, .end = healed, .params = LossParams{Ppm{}}});
    longer.faults_due = std::min(run.faults_due, run.scenario.faults.size());
    return longer;
}

/// For a case with fates: what they have beyond this network then counts as a disturbance.
void limit_network(Case& run, const Scenario& own) {
    run.scenario.max_delay.value = std::min(run.scenario.max_delay.value, own.max_delay.value);
    run.scenario.drop = std::min(run.scenario.drop, own.drop);
    run.scenario.duplicate = std::min(run.scenario.duplicate, own.duplicate);
}

/// Continues an unsettled run without clients and faults. A failure replaces the run and the
/// report.
bool fails_when_calm(const Protocol& protocol, const Scenario& own, Case& run, RunReport& report) {
    constexpr std::uint64_t attempts = 4;
    constexpr std::uint64_t cheap_steps = 10'000;
    const Step last = report.end.step;
    const Step healed = last + run.scenario.max_delay.value + 1;
    Case calm = healed_from(run, healed);
    for (Fault& fault : calm.scenario.faults) {
        if (fault.end == end_of_run && engine::is_background(fault) && !orders_links(fault))
            fault.end = healed;
    }
    if (auto& load = calm.scenario.workload) load->end = std::min(load->end, healed);
    std::uint64_t more = 0;
    for (const PropertyCount& one : report.properties) {
        if (is_unsettled(one)) {
            more =
                std::max({more, 3 * (*one.deadline - *one.from), last - std::min(last, *one.from)});
        }
    }
    const std::uint64_t most = std::max(cheap_steps, 2 * last.value());
    for (std::uint64_t attempt = 0; attempt < attempts; ++attempt, more *= 2) {
        calm.scenario.steps = healed.value() + std::min(more, most);
        if (!protocol.problems(calm).empty()) break;
        RunReport again = run_faster_after(protocol, calm, last, own.max_delay.value);
        if (again.stop) {
            limit_network(calm, own);
            run = std::move(calm);
            report = std::move(again);
            return true;
        }
        if (more >= most || std::ranges::none_of(again.properties, is_unsettled)) break;
        // Each accepted operation starts the bounds again.
        for (Operation& one : calm.scenario.operations) {
            if (one.every.value > 0 && !consistency::changes_members(one.word))
                one.end = std::min(one.end, healed);
        }
    }
    return false;
}

} // namespace

bool has_fixed_bounds(const Protocol& protocol) {
    return std::ranges::count(protocol.settings, detail::sync_steps_setting, &SettingRange::name) >
           0;
}

bool is_harsher(const Protocol& protocol, const Scenario& scenario, const Case& run) {
    const Scenario& drawn = run.scenario;
    return (drawn.max_delay.value > scenario.max_delay.value || drawn.drop > scenario.drop ||
            drawn.duplicate > scenario.duplicate) &&
           has_fixed_bounds(protocol);
}

// No other bound of a sim::Node protocol has both flags.
void mark_unsettled(PropertyCount& property) {
    PROMTACT_ASSERT(property.any_workload);
    PROMTACT_ASSERT(property.deadline.has_value());
    property.waived = property.required;
}

void resolve_unsettled(const Protocol& protocol, const Case& run, bool probe, RunReport& report) {
    const auto first = std::ranges::find_if(report.properties, is_unsettled);
    if (first == report.properties.end() || !has_fixed_bounds(protocol)) return;
    if (probe &&
        (report.verdict == engine::Verdict::pass || report.verdict == engine::Verdict::vacuous)) {
        Case calm = run;
        RunReport later = report;
        if (fails_when_calm(protocol, run.scenario, calm, later)) {
            first->required = first->open = true;
            first->unchecked = "the run ended before the nodes had settled; a sweep continues it, "
                               "and then it fails: " +
                               later.text;
            if (report.verdict == engine::Verdict::pass) report.text = unchecked_text(*first);
            report.verdict = engine::Verdict::vacuous;
            return;
        }
    }
    for (PropertyCount& one : report.properties)
        if (is_unsettled(one)) one.waived = false;
}

Retry retry_on_own_network(
    const Protocol& protocol, const Scenario& scenario, Case& run, RunReport& report) {
    const std::uint64_t slow = run.scenario.max_delay.value;
    const bool harsher = is_harsher(protocol, scenario, run);
    if (!report.stop && std::ranges::any_of(report.properties, is_unsettled) &&
        has_fixed_bounds(protocol)) {
        if (fails_when_calm(protocol, scenario, run, report)) return Retry::failed;
        if (harsher) return Retry::recovered;
    }
    if (!harsher) return Retry::undecided;
    const PropertyCount* missed = bound_in_question(report);
    if (missed == nullptr) return Retry::undecided;
    PROMTACT_ASSERT(report.verdict != engine::Verdict::pass);

    const Step last_slow = report.stop ? report.stop->place.step : report.end.step;
    const Step healed = last_slow + slow + 1; // the slow messages have arrived
    Case longer = healed_from(run, healed);
    longer.scenario.steps =
        std::max(run.scenario.steps, healed.value() + recovery_steps(report, *missed));
    // Clients that have left would show no recovery, and no lack of it.
    if (longer.scenario.workload && longer.scenario.workload->end > last_slow)
        longer.scenario.workload->end = end_of_run;
    if (!protocol.problems(longer).empty()) return Retry::undecided;

    const std::uint64_t delay = scenario.max_delay.value;
    RunReport again = run_faster_after(protocol, longer, last_slow, delay);
    if (const auto steps = missed->any_workload ? steps_to_decide(protocol, again) : std::nullopt) {
        longer.scenario.steps = *steps;
        again = run_faster_after(protocol, longer, last_slow, delay);
    }
    if (again.stop) {
        limit_network(longer, scenario);
        run = std::move(longer);
        report = std::move(again);
        return Retry::failed;
    }
    const bool mute = find_property(again.properties, detail::every_node_property) != nullptr;
    const bool recovered = again.verdict == engine::Verdict::pass ||
                           (again.verdict == engine::Verdict::vacuous && !mute);
    if (recovered) again.verdict = engine::Verdict::vacuous;
    for (PropertyCount& one : again.properties)
        if (one.name == detail::progress_property) one.open = false;
    report = std::move(again);
    return recovered ? Retry::recovered : Retry::undecided;
}

} // namespace promtact::sim
