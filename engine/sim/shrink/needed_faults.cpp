// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/crash.hpp>

#include "case_edits_internal.hpp"
#include "cpu_time_internal.hpp"
#include "needed_faults_internal.hpp"
#include "program/program_internal.hpp"
#include "run/link_order_internal.hpp"
#include "small_case_internal.hpp"
#include "sweep/fault_draws_internal.hpp"

namespace promtact::sim {
namespace {

/// The ids of the faults that are not among the scenario's `own`, from last to first.
std::vector<std::uint32_t> added_ids(const Case& run, std::size_t own) {
    std::vector<std::uint32_t> ids;
    for (std::size_t i = run.fault_ids.size(); i-- > 0;) {
        const Fault& fault = run.scenario.faults[i];
        if (run.fault_ids[i] >= own && !orders_links(fault) && !is_reserved(fault))
            ids.push_back(run.fault_ids[i]);
    }
    return ids;
}

Case without_faults_of(const Case& run, const std::vector<std::uint32_t>& ids) {
    Case fewer = run;
    std::size_t index = 0;
    keep_faults(
        fewer, [&](const Fault&) { return std::ranges::count(ids, run.fault_ids[index++]) == 0; });
    return fewer;
}

/// Leaves out each added fault without which the run fails alike. False if the time ran out.
bool keep_needed(
    const Protocol& protocol, Case& run, std::size_t own, const Outcome& wanted,
    const NeededFaultsOptions& options) {
    const auto end = processor_time() + options.time;
    std::vector<std::vector<std::uint32_t>> removals{added_ids(run, own)};
    for (const std::uint32_t id : added_ids(run, own))
        removals.push_back({id});
    for (const std::vector<std::uint32_t>& ids : removals) {
        if (added_ids(run, own).empty()) break;
        if (processor_time() >= end) return false;
        limit_run(options.run_seconds);
        Case fewer = without_faults_of(run, ids);
        if (same_failure(outcome_of(run_case(protocol, fewer)), wanted)) run = std::move(fewer);
    }
    return true;
}

/// A seed needs many faults only for their effect on its timing, which its shrunk case shows. That
/// may have lost or late messages in place of any fault but a crash.
bool may_remain_in(const Case& shrunk, FaultKind kind) {
    if (!is_crash_kind(kind) && shrunk.fates && !shrunk.fates->empty()) return true;
    return std::ranges::any_of(shrunk.scenario.faults, [kind](const Fault& fault) {
        return is_crash_kind(fault.kind) == is_crash_kind(kind);
    });
}

std::string
added_text(const Case& run, std::size_t own, bool needed, const NeededFaultsOptions& options) {
    const std::vector<std::uint32_t> ids = added_ids(run, own);
    const auto shrunk = read_recording(options.shrunk, "the shrunk case");
    std::set<std::string_view> kinds;
    std::set<std::string> flags;
    for (std::size_t i = 0; i < run.fault_ids.size(); ++i) {
        const FaultKind kind = run.scenario.faults[i].kind;
        if (std::ranges::count(ids, run.fault_ids[i]) == 0) continue;
        if (shrunk && !may_remain_in(shrunk->run, kind)) continue;
        kinds.insert(to_string(kind));
        const bool needs_crash = is_crash_kind(kind) || kind == FaultKind::disk; // a torn write
        flags.insert(format_text(
            "--weights {}{}{}=0", options.weights, options.weights.empty() ? "" : ",",
            needs_crash ? "crash=0,restart" : to_string(kind)));
    }
    std::string text = "\nadded:    the failure needs none of the faults that the sweep added\n";
    if (!kinds.empty()) {
        text = format_text(
            "\nadded:    seed {} {} faults that the sweep added: {}\n"
            "          if the protocol need not survive them, add {}; --strategy random adds "
            "none\n",
            format_seed(run.scenario.seed), needed ? "needs" : "has", strings::joined(kinds, ", "),
            strings::joined(flags, " or "));
    }
    const auto stays_down = [&](std::uint32_t id) {
        const auto index = std::ranges::find(run.fault_ids, id) - run.fault_ids.begin();
        return run.scenario.faults[static_cast<std::size_t>(index)].end == end_of_run;
    };
    if (std::ranges::any_of(ids, stays_down))
        text += "          a node stays down, because the protocol declares \"tolerates\"\n";
    const auto is_own = [own](std::uint32_t id) { return id < own; };
    if (static_cast<std::size_t>(std::ranges::count_if(run.fault_ids, is_own)) < own)
        text += "          it leaves out the scenario's last restarts, which could hide it\n";
    return text;
}

} // namespace

std::string needed_faults_text(
    const Protocol& protocol, const Scenario& scenario, const StrategyOptions& strategy,
    const SweepFailure& failure, const NeededFaultsOptions& options) {
    if (!adds_mixed_faults(strategy, failure.seed)) return {};
    const auto work = [&](const Protocol& subject, const SmallCases::Pass& pass) {
        program::end_audits();
        limit_run(options.run_seconds);
        Case run = numbered(plan(strategy, scenario, subject, failure.seed));
        // A continuation has its fates, which would repeat a fault that is left out.
        const auto kept = read_recording(failure.case_text, "the failing case");
        const bool removable = !kept || !kept->run.fates;
        if (kept && removable) run.scenario.steps = kept->run.scenario.steps;
        const std::size_t own = scenario.faults.size();
        const bool needed = removable && keep_needed(subject, run, own, failure.outcome, options);
        pass({.words = added_text(run, own, needed, options)});
    };
    const auto found = make_small(protocol, is_crash(failure.outcome), options.run_seconds, work);
    return found && *found ? (*found)->words : "";
}

} // namespace promtact::sim
