// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// That something good happens: goals a run must reach, and bounds on how long it may take once
// faults have ended.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/fault.hpp>
#include <promtact/engine/duration.hpp>
#include <promtact/engine/run_config.hpp>

namespace promtact::engine {

/// Whether progress is possible under the fault in the long run: a condition to live with, such as
/// a slow or lossy network, and no failure that must end first.
constexpr bool is_background(const Fault& fault) noexcept {
    switch (fault.kind) {
    case FaultKind::delay:
    case FaultKind::reorder:
    case FaultKind::duplicate:
        return true;
    case FaultKind::clock:
        return std::get<ClockParams>(fault.params).rate_ppm > -std::int64_t{Ppm::one};
    case FaultKind::loss:
        return std::get<LossParams>(fault.params).probability < Ppm(Ppm::one);
    case FaultKind::corrupt:
        return std::get<CorruptParams>(fault.params).probability < Ppm(Ppm::one);
    default:
        return false;
    }
}

namespace detail {

/// The step until which a clock that was set back stands still, at the latest; 0 if it never does.
inline Step stands_still_until(const Fault& fault, std::uint64_t tick_ns) noexcept {
    const auto* clock = std::get_if<ClockParams>(&fault.params);
    if (clock == nullptr || clock->jump_ns >= 0 || tick_ns == 0) return {};
    const std::uint64_t back_ns = 0 - static_cast<std::uint64_t>(clock->jump_ns);
    const std::uint64_t ticks = std::min<std::uint64_t>(back_ns / tick_ns, jump_max);
    if (ticks == 0) return {};
    if (clock->rate_ppm >= 0) return fault.start + ticks;
    if (fault.end != end_of_run) return fault.end + ticks;
    const auto speed = static_cast<std::uint64_t>(std::int64_t{Ppm::one} + clock->rate_ppm);
    return fault.start + (ticks * Ppm::one + speed - 1) / speed;
}

/// The step from which the fault holds no node back, or nothing if it does so for ever. That can be
/// after its window: a slow request keeps its delay, and a clock must make up for a backward jump.
inline std::optional<Step> over_at(const Fault& fault, std::uint64_t tick_ns) noexcept {
    if (fault.kind == FaultKind::restart) return fault.start + 1;
    const bool lasts = fault.end == end_of_run;
    if (lasts && !is_background(fault)) return std::nullopt;
    const auto* disk = std::get_if<DiskParams>(&fault.params);
    if (disk != nullptr && disk->fault == DiskFault::slow &&
        (tick_ns > 0 || disk->delay.unit == FaultDuration::Unit::steps)) {
        return fault.end + in_steps(disk->delay, tick_ns);
    }
    return std::max(lasts ? Step{} : fault.end, stands_still_until(fault, tick_ns));
}

} // namespace detail

/// The step at which the last failure of the plan has ended, 0 without one; nothing when one lasts
/// until the end of the run.
inline std::optional<Step> healed_at(const RunConfig& config) {
    if (!config.heals || config.drop == Ppm(Ppm::one)) return std::nullopt;
    Step last{};
    for (const Fault& fault : config.faults) {
        const std::optional<Step> over = detail::over_at(fault, config.tick_ns);
        if (!over) return std::nullopt;
        last = std::max(last, *over);
    }
    return last;
}

/// Sentences that must have been true at least once in a run, or it says nothing.
class Goals {
  public:
    /// Named before the run, so that what is never reached is known to be missing.
    /// seldom: a run or a sweep without it still says something, unless the scenario expects it.
    void declare(std::string sentence, bool seldom = false) {
        if (index(sentence) == goals_.size()) goals_.push_back({std::move(sentence), 0, seldom});
    }
    /// Requires: declared
    void reach(std::string_view sentence) {
        const std::size_t at = index(sentence);
        if (at == goals_.size()) undeclared(sentence);
        ++goals_[at].times;
    }
    struct Goal {
        std::string sentence{};
        std::uint64_t times = 0;
        bool seldom = false;
    };
    [[nodiscard]] const std::vector<Goal>& all() const noexcept { return goals_; }
    [[nodiscard]] bool reached(std::string_view sentence) const {
        const std::size_t at = index(sentence);
        return at < goals_.size() && goals_[at].times > 0;
    }

  private:
    [[noreturn]] static void undeclared(std::string_view sentence) {
        const std::string text = "goal \"" + std::string(sentence) +
                                 "\" was reached but never declared; call goals().declare() first";
        promtact::detail::assertion_failed(text.c_str(), __FILE__, __LINE__, "reach");
    }
    [[nodiscard]] std::size_t index(std::string_view sentence) const {
        std::size_t at = 0;
        while (at < goals_.size() && goals_[at].sentence != sentence)
            ++at;
        return at;
    }
    std::vector<Goal> goals_{};
};

/// A condition that must come true within some steps after the last fault ended.
struct Eventually {
    std::string name{};
    std::uint64_t within = 0; // steps
    std::function<bool()> holds{};
    std::function<bool()> expected{};       // may be empty: whether anybody asked for it at all
    std::function<std::string()> explain{}; // may be empty: what stands in its way
    std::optional<Step> from{};             // since when it counts; unset: the end of faults
    bool reached = false;                   // since then
    /// A run that cannot decide the bound says so, but is not vacuous for that.
    bool optional = false;
    /// It is owed with any workload, operations and number of nodes, so the shrinker may cut them.
    bool any_workload = false;
    bool waived = false;           // set by the engine: it was overdue, but not expected
    std::uint64_t evaluations = 0; // set by the engine: calls of holds

    /// That it was not kept. since: the step from which it counts
    [[nodiscard]] std::string overdue(Step since) const {
        std::string text = "not within " + std::to_string(within) + " steps after step " +
                           std::to_string(since.value()) +
                           (from ? ", since when it is owed" : ", when the last fault ended");
        const std::string reason = explain ? explain() : std::string();
        return reason.empty() ? text : text + ": " + reason;
    }
};

/// Whether the bound of that name was kept: it cannot be broken any more.
inline bool is_kept(std::span<const Eventually> bounds, std::string_view name) noexcept {
    const auto one = std::find_if(
        bounds.begin(), bounds.end(), [name](const Eventually& it) { return it.name == name; });
    return one != bounds.end() && one->reached;
}

} // namespace promtact::engine
