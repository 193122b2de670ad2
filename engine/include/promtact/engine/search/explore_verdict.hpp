// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How every search of orders of events judges itself, and a path that was taken once more.
#pragma once

#include <span>
#include <string>
#include <utility>

#include <promtact/engine/search/explore_types.hpp>

namespace promtact::engine {

/// A property that was broken on a path.
struct Finding {
    std::string property{};
    Broken broken{};
};

/// Notes what was broken. R: ExploreReport or Retrace
template <class R>
void note_broken(R& report, Finding&& found) {
    report.verdict = Verdict::fail;
    report.property = std::move(found.property);
    report.broken = std::move(found.broken);
}
/// Notes what a cluster, a node or a property threw. R: ExploreReport or Retrace
template <class R>
void note_thrown(R& report, const std::string& what) {
    report.verdict = Verdict::error;
    report.property.clear();
    report.broken = {.text = what, .key = "threw"};
}

/// Judges a search that broke nothing. owed: actions that must have happened, where the bounds
/// allow them at all
inline void
judge_search(ExploreReport& report, const ExploreBounds& bounds, std::span<const ActionKind> owed) {
    const auto is = [&report](Verdict verdict, std::string text) {
        report.verdict = verdict;
        if (report.text.empty()) report.text = std::move(text);
    };
    if (report.frontier > 0) {
        return is(
            Verdict::budget_exhausted,
            "nothing is broken within " + std::to_string(bounds.depth) + " actions");
    }
    if (report.cut > 0) {
        return is(
            Verdict::budget_exhausted, std::to_string(report.cut) + " states had more than " +
                                           std::to_string(bounds.under_way) +
                                           " messages in flight");
    }
    for (const ExploredGoal& goal : report.goals)
        if (!goal.reached) return is(Verdict::vacuous, "goal not reached: " + goal.sentence);
    for (const ActionKind kind : owed) {
        const bool happened = report.taken[static_cast<std::size_t>(kind)] > 0;
        if (happened || bounds.limit(kind) == 0) continue;
        return is(Verdict::vacuous, "never happened: " + std::string(to_string(kind)));
    }
    if (report.transitions == 0) is(Verdict::vacuous, "nothing happened");
}

/// Completes the retrace of a path. thrown: what ended it; empty: nothing
inline void
end_retrace(Retrace& retrace, const std::string& thrown, std::span<const ExploredAction> path) {
    if (!thrown.empty()) {
        note_thrown(retrace, thrown);
        // An action that threw leads to no state.
        if (retrace.places.size() < path.size())
            retrace.places.push_back({path[retrace.places.size()], {}, {}});
    }
    const std::size_t taken = retrace.places.size();
    if (!retrace.astray.empty() || taken >= path.size()) return;
    retrace.astray = "it ends after " + std::to_string(taken) + " of " +
                     std::to_string(path.size()) + " actions";
}
/// Whether the path was taken to its end, and shows what the search says of it.
[[nodiscard]] inline bool agrees(const Retrace& again, const ExploreReport& report) {
    return again.astray.empty() && again.verdict == report.verdict &&
           again.property == report.property && again.broken.text == report.broken.text;
}

} // namespace promtact::engine
