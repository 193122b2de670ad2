// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>

#include "problem_internal.hpp"

namespace promtact::lin::detail {

Value Values::observe(ValueView text) {
    if (!text) return absent;
    const auto [entry, added] = numbers_.try_emplace(*text, static_cast<Value>(texts_.size()));
    if (added) texts_.push_back(*text);
    return entry->second;
}

void Values::allow_appends() {
    sorted_.assign(texts_.begin() + unobserved + 1, texts_.end());
    std::sort(sorted_.begin(), sorted_.end());
}

Value Values::written(ValueView text) {
    if (!text) return absent;
    if (const auto known = numbers_.find(*text); known != numbers_.end()) return known->second;
    const auto longer = std::lower_bound(sorted_.begin(), sorted_.end(), *text);
    if (longer == sorted_.end() || !longer->starts_with(*text)) return unobserved;
    return observe(longer->substr(0, text->size()));
}

Value Values::suffix(std::string_view text) {
    const auto [entry, added] =
        suffix_numbers_.try_emplace(text, static_cast<Value>(suffixes_.size()));
    if (added) suffixes_.push_back(text);
    return entry->second;
}

Value Values::append(Value before, Value suffix) {
    if (before == unobserved) return unobserved;
    constexpr std::size_t cached_max = 1U << 20U;
    if (appended_.size() == cached_max) appended_.clear();
    const auto [entry, added] = appended_.try_emplace(std::uint64_t{before} << 32U | suffix);
    if (added) entry->second = written(std::string(texts_[before]).append(suffixes_[suffix]));
    return entry->second;
}

bool Values::is_prefix(Value part, Value whole) const {
    return part != unobserved && texts_[whole].starts_with(texts_[part]);
}

namespace {

Action action_of(const OperationView& operation, bool relaxed) {
    if (operation.kind == OperationKind::read) return Action::read;
    if (operation.kind == OperationKind::append) return Action::append;
    if (operation.kind != OperationKind::compare_and_set || relaxed) return Action::write;
    if (operation.answered && !operation.succeeded) return Action::mismatch;
    return operation.expected == operation.value ? Action::read : Action::swap;
}

/// Adds the step without `makes`, which depends on the set of observed values.
void add_step(Problem& problem, const OperationView& operation, Index source, bool relaxed) {
    Step step{
        .begin = operation.begin + 1,
        .end = operation.answered && operation.end != never ? operation.end + 1 : never,
        .source = source,
        .action = action_of(operation, relaxed),
        .required = operation.answered && !relaxed};
    if (step.action == Action::read) {
        if (!step.required) return;
        step.tests = problem.values.observe(operation.value);
    } else if (step.action == Action::swap || step.action == Action::mismatch) {
        step.tests = problem.values.observe(operation.expected);
    }
    problem.has_appends |= step.action == Action::append;
    problem.has_mismatches |= step.action == Action::mismatch;
    problem.steps.push_back(step);
}

} // namespace

Problem make_problem(
    const HistoryView& history, std::span<const Index> members, std::span<const Index> relaxed) {
    Problem problem{.relaxed = !relaxed.empty()};
    problem.steps.reserve(members.size() + relaxed.size());
    for (const Index source : members)
        add_step(problem, history.at(source), source, false);
    for (const Index source : relaxed)
        add_step(problem, history.at(source), source, true);
    if (problem.has_appends) problem.values.allow_appends();
    problem.initial = problem.values.written(history.initial);
    for (Step& step : problem.steps) {
        if (step.action == Action::read || step.action == Action::mismatch) continue;
        const OperationView operation = history.at(step.source);
        if (step.action == Action::append) {
            step.makes = problem.values.suffix(operation.value.value_or(""));
        } else if (operation.kind == OperationKind::erase) {
            step.makes = absent;
        } else {
            step.makes = problem.values.written(operation.value);
        }
    }
    const auto earlier = [](const Step& a, const Step& b) {
        return std::pair(a.begin, a.source) < std::pair(b.begin, b.source);
    };
    if (!std::is_sorted(problem.steps.begin(), problem.steps.end(), earlier))
        std::sort(problem.steps.begin(), problem.steps.end(), earlier);
    return problem;
}

} // namespace promtact::lin::detail
