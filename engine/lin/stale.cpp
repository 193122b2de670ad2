// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>
#include <utility>

#include "conflict_internal.hpp"

namespace promtact::lin::detail {
namespace {

struct Maker {
    Value value = none;
    Time begin = 0;
    Time last_end = 0; // of this maker of the value and those that began earlier
};

/// By value, then by `begin`. The initial value is made at time 0.
std::vector<Maker> makers_of(const Problem& problem) {
    std::vector<Maker> makers{{.value = problem.initial}};
    for (const Step& step : problem.steps)
        if (step.makes != none) makers.push_back({step.makes, step.begin, step.end});
    std::ranges::stable_sort(makers, {}, &Maker::value);
    for (std::size_t i = 1; i < makers.size(); ++i) {
        if (makers[i].value == makers[i - 1].value)
            makers[i].last_end = std::max(makers[i].last_end, makers[i - 1].last_end);
    }
    return makers;
}

Value value_after(const Step& step) {
    return step.makes != none ? step.makes : step.needs();
}

} // namespace

std::vector<Index> find_stale_read(const Problem& problem) {
    if (problem.has_appends) return {};
    const std::vector<Step>& steps = problem.steps;
    const std::vector<Maker> makers = makers_of(problem);
    std::vector<std::pair<Time, Index>> by_end;
    for (Index i = 0; i < steps.size(); ++i) {
        if (steps[i].required && value_after(steps[i]) != none)
            by_end.emplace_back(steps[i].end, i);
    }
    std::sort(by_end.begin(), by_end.end());

    // Of the steps that have completed, the last to begin, and the last with another value.
    Index latest = none;
    Index other = none;
    auto next = by_end.begin();
    for (Index i = 0; i < steps.size(); ++i) {
        const Step& read = steps[i];
        if (!read.required || read.needs() == none) continue;
        for (; next != by_end.end() && next->first < read.begin; ++next) {
            Index done = next->second;
            if (latest == none || done > latest) std::swap(done, latest);
            if (done == none || value_after(steps[done]) == value_after(steps[latest])) continue;
            other = other == none ? done : std::max(other, done);
        }
        const auto later = std::ranges::upper_bound(
            makers, std::pair(read.needs(), read.end), {},
            [](const Maker& one) { return std::pair(one.value, one.begin); });
        if (later == makers.begin() || std::prev(later)->value != read.needs()) return {i};
        for (const Index witness : {latest, other}) {
            if (witness != none && value_after(steps[witness]) != read.needs() &&
                steps[witness].begin > std::prev(later)->last_end) {
                return {witness, i};
            }
        }
    }
    return {};
}

} // namespace promtact::lin::detail
