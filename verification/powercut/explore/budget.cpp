// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "budget_internal.hpp"

namespace promtact::powercut {
namespace {

// A restart also shows which calls of a recovery can fail.
bool is_asked_for(const Plan& plan, Lane lane) {
    return is_wanted(plan, lane.hazard()) ||
           (lane.work == Work::restart &&
            (is_wanted(plan, Hazard::disk_errors) || is_wanted(plan, Hazard::full_disk)));
}

std::vector<Lane> all_lanes() {
    std::vector<Lane> lanes;
    for (int phase = 0; phase <= static_cast<int>(Phase::after_io_error); ++phase) {
        for (int work = 0; work <= static_cast<int>(Work::failed_call); ++work) {
            for (const Hazard history : all_hazards)
                lanes.push_back({static_cast<Phase>(phase), static_cast<Work>(work), history});
        }
    }
    return lanes;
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

Budget::Budget(const Plan& plan, std::uint64_t unit)
    : plan_(plan), unit_(unit), fixed_(plan.states || plan.time || plan.quick) {
    // In about 50 runs on real programs, the first cause came within 26 states.
    std::uint64_t quick_states = std::clamp<std::uint64_t>(unit / 2, 30, 100);
    if (plan.write_accept) { // to cover what other seeds reach
        unit *= 2;
        quick_states *= 2;
    }
    const bool real = needs_real_failure(plan);
    aims_ = real && plan.command.empty();
    states_ = fixed_  ? plan.states.value_or(plan.time ? UINT32_MAX : quick_states)
              : aims_ ? unit * std::max<std::uint64_t>(plan.cuts, 20) / 20
                      : 5 * unit;
    const std::uint64_t base = fixed_ ? states_ : real ? unit : 2 * unit;
    errors_ = std::max(base * 2 / 5, std::min<std::uint64_t>(base * 3 / 2, 12));
    time_.fill(std::chrono::nanoseconds::max());
    if (plan.time) time_ = {*plan.time * 19 / 20, *plan.time / 2, *plan.time / 20};
    for (const Lane lane : all_lanes())
        if (is_asked_for(plan, lane)) limits_[lane] = limits_of(lane);
}

Budget::Limits Budget::limits_of(Lane lane) const {
    const bool error = lane.injects_errors();
    const std::uint64_t all = error ? errors_ : states_;
    Limits limits{
        .by_depth = {all, all, all, all},
        .after_failure = error ? std::max<std::uint64_t>(unit_ / 5, 12) : unit_,
        .failures = std::max<std::uint64_t>(unit_ / (error ? 100 : 40), 3)};
    const bool cheap = plan_.checker.empty() && !error; // such a state runs no command
    limits.after_failure_of_row = cheap ? UINT64_MAX : limits.after_failure;
    limits.after_grave_failure = std::max<std::uint64_t>(limits.after_failure_of_row / 4, 20);
    if (fixed_) return limits;
    // The default follows the program: more for one with many call sites, and less for repeats.
    auto& [call_site, kind, group, repeat] = limits.by_depth;
    if (error || (lane.checks_states() && lane.phase != Phase::after_io_error)) call_site *= 2;
    if (!aims_ && lane.phase <= Phase::first_start) kind = group = call_site;
    if (aims_) repeat /= 2;
    if (aims_ && error) group = repeat = 0;
    return limits;
}

// A failed run goes on for the other rows, and more briefly for a worse cause in each phase.
std::uint64_t
Budget::limit_after_failure(const Limits& limits, const Spent& spent, Lane lane, Depth depth) {
    if (spent.stage == Stage::last_states ||
        depth > (lane.injects_errors() ? Depth::kind : Depth::group))
        return 0;
    const std::uint64_t earlier = lane.injects_errors() ? 0 : spent.states_before_long_run;
    if (!spent.failed_rows.contains(lane.hazard())) return earlier + limits.after_failure;
    const auto failures = spent.failures.find({lane.phase, lane.hazard()});
    if (failures != spent.failures.end() && failures->second >= limits.failures) return 0;
    return earlier + (spent.grave ? limits.after_grave_failure : limits.after_failure_of_row);
}

bool Budget::allows(const Spent& spent, Lane lane, Depth depth) const {
    constexpr std::size_t causes_max = 100;
    const bool error = lane.injects_errors();
    const auto limits = limits_.find(lane);
    if (limits == limits_.end() || error != (spent.stage == Stage::errors)) return false;
    if (spent.time >= time_[static_cast<std::size_t>(spent.stage)]) return false;
    if (spent.failed && spent.causes >= causes_max) return false;
    // A late error needs a long run of the writer, and two hazards in a row are rarer than one.
    if (lane.work == Work::failed_sync && depth >= Depth::group && spent.syncs >= states_ / 20)
        return false;
    if (error && depth == Depth::repeat && spent.repeated_errors >= states_ / 100) return false;
    if (!error && lane.phase >= Phase::after_failed_sync &&
        spent.states_after_errors >= states_ / (depth == Depth::repeat ? 20 : 4))
        return false;
    std::uint64_t limit = limits->second.by_depth[static_cast<std::size_t>(depth)];
    if (spent.stage == Stage::states) limit -= limit / 20;
    if (spent.failed && !plan_.keep_going)
        limit = std::min(limit, limit_after_failure(limits->second, spent, lane, depth));
    return (error ? spent.errors : spent.states) < limit;
}

} // namespace promtact::powercut
