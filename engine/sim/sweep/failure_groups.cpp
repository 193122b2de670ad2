// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/sim/crash.hpp>

#include "failure_groups_internal.hpp"
#include "report/report_internal.hpp"

namespace promtact::sim {

std::vector<FailureGroup> failure_groups(const std::vector<SweepFailure>& failures) {
    using engine::Verdict;
    std::vector<FailureGroup> groups;
    std::map<std::tuple<Verdict, std::string, std::string>, std::size_t> places;
    for (const SweepFailure& failure : failures) {
        const Outcome& outcome = failure.outcome;
        std::string error; // each assertion is a property of its own
        if (outcome.verdict == Verdict::error)
            error = is_crash(outcome) ? outcome.text : outcome.key;
        const auto [place, added] =
            places.try_emplace({outcome.verdict, outcome.property, error}, groups.size());
        if (added) groups.emplace_back();
        groups[place->second].push_back(&failure);
    }
    std::ranges::stable_sort(groups, {}, [](const FailureGroup& group) {
        constexpr std::array order{Verdict::fail, Verdict::error, Verdict::stuck};
        return std::ranges::find(order, group.front()->outcome.verdict) - order.begin();
    });
    return groups;
}

void limit_failures(std::vector<SweepFailure>& failures) {
    if (failures.size() <= failures_max) return;
    std::set<std::uint64_t> seeds;
    for (const FailureGroup& group : failure_groups(failures))
        if (seeds.size() < failures_max) seeds.insert(group.front()->seed);
    for (const SweepFailure& failure : failures)
        if (seeds.size() < failures_max) seeds.insert(failure.seed);
    std::erase_if(
        failures, [&seeds](const SweepFailure& one) { return !seeds.contains(one.seed); });
}

const SweepFailure& leading_failure(const SweepReport& report) {
    PROMTACT_ASSERT(!report.failures.empty());
    // What other workers or shards found after the failure that ended a sweep depends on their
    // number, and the verdict must not.
    for (const FailureGroup& group : failure_groups(report.failures)) {
        const std::uint64_t index = (group.front()->seed - report.first) / report.shard.of;
        if (report.merged.empty() ? index < report.done : report.done >= report.seeds)
            return *group.front();
    }
    return report.failures.front();
}

engine::Verdict leading_verdict(const SweepReport& report) {
    return report.failures.empty() ? report.verdict() : leading_failure(report).outcome.verdict;
}

std::string leading_text(const SweepReport& report) {
    if (report.failures.empty()) return report.text();
    const Outcome& outcome = leading_failure(report).outcome;
    return headline(outcome.verdict, outcome.property, outcome.text);
}

} // namespace promtact::sim
