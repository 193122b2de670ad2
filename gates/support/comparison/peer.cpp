// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/assert.hpp>
#include <promtact/comparison/peer.hpp>

namespace promtact::harness::bench {
namespace {

Result<void> one_block(const PeerPlan& plan, PeerComparison& comparison) {
    for (const bool ours_first : {true, false}) { // A B, then B A
        for (const bool first : {true, false}) {
            const bool run_ours = ours_first == first;
            PROMTACT_TRY_ASSIGN(const RunFigures run, run_ours ? plan.ours() : plan.theirs());
            (run_ours ? comparison.ours : comparison.theirs).push_back(run);
        }
    }
    return {};
}

using Figure = std::uint64_t RunFigures::*;

std::vector<std::uint64_t> values_of(const std::vector<RunFigures>& runs, Figure figure) {
    std::vector<std::uint64_t> values(runs.size());
    std::ranges::transform(runs, values.begin(), figure);
    return values;
}

RatioInterval ratio_of(const PeerComparison& runs, Figure figure, std::uint64_t seed) {
    return paired_ratio(values_of(runs.ours, figure), values_of(runs.theirs, figure), seed);
}

Result<void> check_run(const RunFigures& run) {
    if (run.operations_per_second > 0 && run.p50_ns > 0) return {};
    return Error{Errc::out_of_range, 0, "a run was too short to be measured"};
}

} // namespace

std::string_view to_string(PeerVerdict verdict) noexcept {
    constexpr std::array names{"pass", "inconclusive", "fail"};
    return names[static_cast<std::size_t>(verdict)];
}

std::uint64_t median_ops(const std::vector<RunFigures>& runs) {
    return median(values_of(runs, &RunFigures::operations_per_second));
}

PeerVerdict judge_peer(
    const RatioInterval& operations, const RatioInterval& p50, const PeerLimits& limits) noexcept {
    if (operations.high_ppm < limits.operations_ratio_ppm_min ||
        p50.low_ppm > limits.p50_ratio_ppm_max)
        return PeerVerdict::fail;
    if (operations.point_ppm >= limits.operations_ratio_ppm_min &&
        p50.point_ppm <= limits.p50_ratio_ppm_max)
        return PeerVerdict::pass;
    return PeerVerdict::inconclusive;
}

bool intervals_meet(const PeerComparison& comparison, const PeerLimits& limits) noexcept {
    return comparison.operations.low_ppm >= limits.operations_ratio_ppm_min &&
           comparison.p50.high_ppm <= limits.p50_ratio_ppm_max;
}

Result<PeerComparison> compare_with_peer(const PeerPlan& plan) {
    PROMTACT_ASSERT(plan.blocks > 0);
    PROMTACT_ASSERT(plan.rounds_max > 0);
    PROMTACT_TRY_ASSIGN(const RunFigures warm_ours, plan.ours());
    PROMTACT_TRY_ASSIGN(const RunFigures warm_theirs, plan.theirs());
    PROMTACT_TRY(check_run(warm_ours));
    PROMTACT_TRY(check_run(warm_theirs));
    PeerComparison comparison;
    for (std::uint32_t round = 1; round <= plan.rounds_max; ++round) {
        comparison.rounds = round;
        bool late = false;
        for (std::uint32_t block = 0; block < plan.blocks && !late; ++block) {
            PROMTACT_TRY(one_block(plan, comparison));
            late = plan.out_of_time && plan.out_of_time();
        }
        for (std::size_t i = 0; i < comparison.ours.size(); ++i) {
            PROMTACT_TRY(check_run(comparison.ours[i]));
            PROMTACT_TRY(check_run(comparison.theirs[i]));
        }
        comparison.operations = ratio_of(comparison, &RunFigures::operations_per_second, plan.seed);
        comparison.p50 = ratio_of(comparison, &RunFigures::p50_ns, plan.seed);
        comparison.verdict = judge_peer(comparison.operations, comparison.p50, plan.limits);
        // Stopping as soon as the estimate happens to pass would favour us.
        const bool undecided = comparison.verdict != PeerVerdict::fail &&
                               !intervals_meet(comparison, plan.limits) && round < plan.rounds_max;
        if (undecided) comparison.verdict = PeerVerdict::inconclusive;
        if (plan.after_round) plan.after_round(comparison);
        if (!undecided || late) break;
    }
    return comparison;
}

} // namespace promtact::harness::bench
