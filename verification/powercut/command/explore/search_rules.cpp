// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "explore/search_rules_internal.hpp"

namespace promtact::durability {
namespace {

constexpr std::chrono::minutes default_time_max(10);

bool has_default_coverage(const Coverage& coverage) {
    return coverage.essential && coverage.checked >= 5 * coverage.budget;
}

} // namespace

std::uint64_t state_budget(std::chrono::microseconds check_cpu) {
    using namespace std::chrono_literals;
    if (check_cpu < 100ms) return states_default / 5;
    return check_cpu < 500ms ? 100 : 25;
}

std::chrono::seconds recording_grace(std::uint64_t load, std::uint64_t cores) {
    const std::uint64_t slowdown = load / std::max<std::uint64_t>(cores, 1);
    return std::chrono::seconds(5 * (std::clamp<std::uint64_t>(slowdown, 1, 12) - 1));
}

std::uint64_t error_budget(const Plan& plan, std::uint64_t states) {
    if (plan.time && !plan.states) return UINT32_MAX;
    states = plan.states.value_or(plan.posix ? 2 * states : states);
    return std::max(states / 5, std::min<std::uint64_t>(states, 6));
}

Next next_step(const Plan& plan, bool real, const Coverage& coverage) {
    const std::uint64_t checked = coverage.checked;
    const auto stop_if = [](bool done) { return done ? Next::stop : Next::check_states; };
    if (plan.states || plan.time) {
        return stop_if(
            checked >= plan.states.value_or(UINT64_MAX) ||
            (plan.time && coverage.elapsed >= *plan.time));
    }
    if (real && plan.command.empty()) { // the search only aims the cuts that follow
        const std::uint64_t cuts = std::max<std::uint64_t>(plan.cuts, 20);
        return stop_if(
            checked >= coverage.budget * cuts / 20 ||
            (coverage.every_group && checked >= 10 * cuts));
    }
    if (!has_default_coverage(coverage)) return stop_if(coverage.elapsed >= default_time_max);
    return coverage.syncs_left && coverage.syncs_failed < coverage.budget / 4 ? Next::fail_syncs
                                                                              : Next::stop;
}

std::size_t confirmed_causes(const Report& report, Harm harm) {
    return static_cast<std::size_t>(
        std::ranges::count_if(report.causes, [harm](const Finding& one) {
            return one.harm <= harm && !one.confirmed_on.empty();
        }));
}

bool has_failed(bool real, const Report& report) {
    return real ? report.failure.has_value() : !report.causes.empty();
}

// Neither a mild cause nor one that no real file system confirms may hide a worse one.
bool is_settled(
    const Plan& plan, bool real, const Report& report, std::uint64_t repeats,
    const Coverage& coverage) {
    constexpr std::size_t causes_max = 100;
    constexpr std::uint64_t repeats_max = 8;
    constexpr std::uint64_t classic_states = 20;
    if (!has_failed(real, report)) return false;
    if (report.causes.size() >= causes_max) return true;
    if (plan.keep_going) return false;
    const bool grave = std::ranges::any_of(report.causes, [](const Finding& one) {
        return one.harm == Harm::destroyed &&
               (!one.confirmed_on.empty() || one.not_confirmed_on.empty());
    });
    const bool many =
        report.causes.size() >= std::clamp<std::uint64_t>(coverage.budget / 20, 3, 10);
    if (plan.checker.empty()) return grave && many; // such a state costs almost nothing
    if (many || repeats >= repeats_max)
        return coverage.urgent || (grave && coverage.checked >= classic_states);
    if (grave && coverage.urgent && plan.command.empty()) return true;
    return coverage.essential || coverage.checked >= plan.states.value_or(coverage.budget);
}

Conclusion search_verdict(
    const Plan& plan, bool real, const Report& report, const Outcome& cut,
    const std::optional<Conclusion>& doubt, const Coverage& coverage) {
    const bool without_crash =
        !report.causes.empty() && !report.causes[0].error.empty() && report.causes[0].lost.empty();
    const char* after = without_crash ? " after an I/O error"
                        : real        ? " after a power cut"
                                      : " after a crash";
    if (real && report.failure)
        return {cut.stuck() ? Verdict::stuck : Verdict::fail, cut.symptom + after};
    if (!real && !report.causes.empty()) {
        const Finding& first = report.causes[0];
        return {first.stuck ? Verdict::stuck : Verdict::fail, first.symptom + after};
    }
    if (doubt) return *doubt;
    if (report.states->checked == 0) return {Verdict::vacuous, "no crash state could be checked"};
    const bool cut_short = !coverage.essential || (coverage.elapsed >= default_time_max &&
                                                   !has_default_coverage(coverage));
    if (cut_short && !plan.states && !plan.time && !(real && plan.command.empty())) {
        return {
            Verdict::budget_exhausted,
            "10 minutes were too few for the default number of states; set --duration or --states"};
    }
    if (!report.accepted.empty()) return {Verdict::pass, "only accepted causes were found"};
    if (real) return {Verdict::pass, "no real file system showed a failure"};
    return {Verdict::pass, "every crash state that was checked was accepted"};
}

} // namespace promtact::durability
