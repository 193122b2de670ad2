// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>

#include "conflict_internal.hpp"

namespace promtact::lin::detail {

std::vector<Index> ConflictFinder::around(std::span<const Index> suspects, Index radius) const {
    const std::vector<Step>& steps = problem_.steps;
    std::vector<Index> window;
    const auto add = [&](Index centre, Index after) {
        for (Index i = centre - std::min(centre, radius); i < steps.size() && i < after; ++i)
            if (steps[i].end != never) window.push_back(i);
    };
    for (const Index suspect : suspects) {
        // Every later read repeats a lost append, which is clearer when shown itself.
        add(suspect, suspect + 1 + (problem_.has_appends ? 0 : radius));
        const auto later = std::partition_point(steps.begin(), steps.end(), [&](const Step& step) {
            return step.begin <= steps[suspect].end;
        });
        const auto completion = static_cast<Index>(later - steps.begin());
        if (steps[suspect].end != never) add(completion, completion);
    }
    std::sort(window.begin(), window.end());
    window.erase(std::unique(window.begin(), window.end()), window.end());
    return window;
}

/// The values that kept steps test, and those that unanswered swaps can turn into them.
std::vector<bool> ConflictFinder::relevant_values(std::span<const Index> kept) {
    std::multimap<Value, Value> made_from;
    for (const Step& step : problem_.steps) {
        if (step.end == never && step.action == Action::swap)
            made_from.emplace(step.makes, step.tests);
    }
    std::vector<bool> relevant(problem_.values.size(), false);
    std::vector<Value> open;
    for (const Index i : kept)
        open.push_back(problem_.steps[i].tests);
    while (!open.empty()) {
        const Value value = open.back();
        open.pop_back();
        if (value == none || relevant[value]) continue;
        relevant[value] = true;
        for (auto [edge, end] = made_from.equal_range(value); edge != end; ++edge)
            open.push_back(edge->second);
    }
    return relevant;
}

/// Makes all other updates optional, and drops those that cannot affect a kept step.
Problem ConflictFinder::relax(std::span<const Index> kept) {
    const std::vector<Step>& steps = problem_.steps;
    std::vector<Index> members;
    Time end = 0;
    bool has_mismatches = false;
    for (const Index i : kept) {
        members.push_back(steps[i].source);
        end = std::max(end, steps[i].end);
        has_mismatches |= steps[i].action == Action::mismatch;
    }
    const std::vector<bool> relevant = relevant_values(kept);
    std::vector<Index> relaxed;
    std::map<Value, Index> before_window; // one write per value is enough
    for (Index i = 0; i < steps.size() && steps[i].begin <= end; ++i) {
        const Step& step = steps[i];
        if (step.makes == none || std::binary_search(kept.begin(), kept.end(), i)) continue;
        const bool matters = problem_.has_appends || relevant[step.makes];
        if (!matters && !has_mismatches) continue;
        if (step.end == never) {
            members.push_back(step.source);
        } else if (!problem_.has_appends && step.end < steps[kept.front()].begin) {
            before_window[matters ? step.makes : unobserved] = step.source;
        } else {
            relaxed.push_back(step.source);
        }
    }
    for (const auto& [value, source] : before_window)
        relaxed.push_back(source);
    meter_.spent.looks += steps.size() + 16 * (members.size() + relaxed.size());
    return make_problem(history_, members, relaxed);
}

bool ConflictFinder::is_conflict(std::span<const Index> kept) {
    if (kept.empty() || meter_.reached(limit_)) return false;
    // One hard trial must leave some of the budget to the others.
    const Work share{
        (limit_.states - meter_.spent.states) / 4, (limit_.looks - meter_.spent.looks) / 4};
    Search search(relax(kept), {}, meter_);
    return search.run(meter_.after(share)) == Verdict::violation;
}

std::vector<Index> ConflictFinder::find(std::span<const Index> suspects) {
    // The usual conflict is also the clearest: a stale read and what completed just before it.
    const Index last = *std::max_element(suspects.begin(), suspects.end());
    const std::vector<Step>& steps = problem_.steps;
    for (Index i = last; steps[last].end != never && i-- > 0;) {
        if (steps[i].end >= steps[last].begin || steps[i].action == Action::mismatch) continue;
        if (std::vector pair{i, last}; is_conflict(pair)) return pair;
        break;
    }
    constexpr std::size_t radius_max = 4096;
    const std::size_t widest = std::min(radius_max, 2 * problem_.steps.size());
    for (Index radius = 0; radius <= widest; radius = std::max(1U, 2 * radius)) {
        std::vector<Index> window = around(suspects, radius);
        if (is_conflict(window)) return window;
    }
    return {};
}

std::vector<Index> ConflictFinder::shrink(std::vector<Index> conflict) {
    // Subsets of a legal set are legal, so a single pass for each chunk size is enough.
    for (std::ptrdiff_t chunk = std::ssize(conflict) / 2; chunk > 0; chunk /= 2) {
        for (std::ptrdiff_t at = 0; at < std::ssize(conflict) && !meter_.reached(limit_);) {
            std::vector<Index> rest = conflict;
            rest.erase(rest.begin() + at, rest.begin() + std::min(at + chunk, std::ssize(rest)));
            if (is_conflict(rest)) {
                conflict = std::move(rest);
            } else {
                at += chunk;
            }
        }
    }
    return conflict;
}

} // namespace promtact::lin::detail
