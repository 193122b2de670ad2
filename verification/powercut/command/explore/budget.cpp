// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "explore/budget_internal.hpp"

namespace promtact::durability {
namespace {

constexpr std::chrono::minutes default_time_max(10);

// Sampled cuts follow such a search, so it is shorter.
bool only_aims(const Plan& plan) {
    return needs_real_failure(plan) && plan.command.empty();
}

bool has_time(const Plan& plan, const Spent& spent) {
    if (!plan.time) return plan.states || only_aims(plan) || spent.time < default_time_max;
    return spent.time <
           *plan.time * std::array{19, 10, 1}[static_cast<std::size_t>(spent.stage)] / 20;
}

// A failed run goes on for the other rows, and more briefly for a worse cause in each phase.
std::uint64_t
limit_after_failure(const Budget& budget, const Spent& spent, Lane lane, Depth depth) {
    const bool errors = lane.injects_errors();
    if (spent.stage == Stage::last_states || depth > (errors ? Depth::kind : Depth::group))
        return 0;
    const std::uint64_t limit = errors ? std::max<std::uint64_t>(budget.unit / 5, 12) : budget.unit;
    if (!spent.failed_rows.contains(lane.hazard())) return limit;
    const auto failures = spent.failures.find({lane.phase, lane.hazard()});
    const std::uint64_t enough = std::max<std::uint64_t>(budget.unit / (errors ? 100 : 40), 3);
    if (failures != spent.failures.end() && failures->second >= enough) return 0;
    if (budget.plan.checker.empty() && !errors)
        return UINT64_MAX; // such a state costs almost nothing
    return spent.grave ? std::max<std::uint64_t>(limit / 4, 20) : limit;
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

std::uint64_t Budget::states() const {
    if (plan.states || plan.time) return plan.states.value_or(UINT32_MAX);
    return only_aims(plan) ? unit * std::max<std::uint64_t>(plan.cuts, 20) / 20 : 5 * unit;
}

std::uint64_t Budget::errors() const {
    const std::uint64_t base = plan.states || plan.time   ? states()
                               : needs_real_failure(plan) ? unit
                                                          : 2 * unit;
    return std::max(base * 2 / 5, std::min<std::uint64_t>(base * 3 / 2, 12));
}

bool Budget::allows(const Spent& spent, Lane lane, Depth depth) const {
    constexpr std::size_t causes_max = 100;
    const bool error = lane.injects_errors();
    // A restart also shows which calls of a recovery can fail.
    const bool wanted = is_wanted(plan, lane.hazard()) ||
                        (lane.work == Work::restart && (is_wanted(plan, Hazard::disk_errors) ||
                                                        is_wanted(plan, Hazard::full_disk)));
    if (error != (spent.stage == Stage::errors) || !wanted) return false;
    if (!has_time(plan, spent) || (spent.failed && spent.causes >= causes_max)) return false;
    const std::uint64_t used = error ? spent.errors : spent.states;
    if (spent.failed && !plan.keep_going && used >= limit_after_failure(*this, spent, lane, depth))
        return false;
    // A late sync needs a long run of the writer.
    if (error && depth >= Depth::group && spent.syncs >= states() / 20) return false;
    std::uint64_t limit = error ? errors() : states();
    if (spent.stage == Stage::states) limit -= limit / 20;
    if (plan.states || plan.time) return used < limit;
    // The default follows the program: more for one with many call sites, and less for repeats.
    const bool aims = only_aims(plan);
    if (aims && error && depth >= Depth::group) return false;
    if (aims && depth == Depth::repeat) return used < limit / 2;
    const Depth needed =
        !aims && lane.phase <= Phase::first_start ? Depth::group : Depth::call_site;
    return used < (depth <= needed && (error || lane.checks_states()) ? 2 * limit : limit);
}

bool Budget::ran_out(const Spent& spent) const {
    return spent.stage == Stage::states && !plan.time && !has_time(plan, spent) &&
           spent.states < states() - states() / 20;
}

} // namespace promtact::durability
