// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "score.hpp"

#include <string>

#include <sys/resource.h>

#include <promtact/base/build_info.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/sim/apart.hpp>
#include <promtact/sim/shrink.hpp>
#include <promtact/sim/sweep.hpp>

#include "mutants.hpp"
#include "protocols.hpp"

namespace promtact::raft_mutants {
namespace {

constexpr std::uint64_t rounds_max = 8;
constexpr std::chrono::nanoseconds shrink_time = std::chrono::seconds(20);
/// The correct one reaches each goal of a scenario within a fraction of so many seeds.
constexpr std::uint64_t seeds_for_goals = 32;

std::chrono::nanoseconds spent(int who) {
    rusage used{};
    ::getrusage(who, &used);
    const auto of = [](const timeval& time) {
        return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
    };
    return of(used.ru_utime) + of(used.ru_stime);
}

/// The weight of the shrunk case. It runs in a process of its own, which a mutant may end; there is
/// no weight then.
Result<std::optional<std::uint64_t>> shrunk_weight(
    const sim::Protocol& protocol, const Scenario& scenario, const sim::StrategyOptions& strategy,
    std::uint64_t seed, std::uint64_t runs) {
    const auto work = [&](const sim::Tell& tell) {
        const sim::Case run = sim::plan(strategy, scenario, protocol, seed);
        const auto begin = std::chrono::steady_clock::now();
        sim::ShrinkOptions options{.runs_max = runs};
        options.give_up = [begin](unsigned percent) {
            return InterruptGuard::seen() ||
                   std::chrono::steady_clock::now() - begin > shrink_time * percent / 100;
        };
        tell(std::to_string(sim::shrink(protocol, run, options).after.weight()));
    };
    PROMTACT_TRY_ASSIGN(const sim::Apart child, sim::apart(work, InterruptGuard::seen));
    const Result<std::uint64_t> weight = parse_u64(child.told);
    return weight ? std::optional(*weight) : std::nullopt;
}

/// A goal that the scenario expects and none of many seeds has reached: a feature is gone.
std::string never_reached(const sim::SweepReport& report) {
    if (report.totals.seeds < seeds_for_goals) return {};
    for (const std::string& expected : report.scenario.expect.goals) {
        for (const engine::Goals::Goal& goal : report.totals.goals) {
            if (goal.sentence == expected && goal.times == 0)
                return std::string(gates::goal_prefix) + expected;
        }
    }
    return {};
}

} // namespace

std::chrono::nanoseconds spent() {
    return spent(RUSAGE_SELF) + spent(RUSAGE_CHILDREN);
}

std::string_view name_of(unsigned number) {
    return number == 0 ? correct : all()[number - 1].name;
}

gates::Score blank_score(unsigned number) {
    return {
        .mutant = std::string(name_of(number)),
        .digest = std::string(number == 0 ? std::string_view() : all()[number - 1].digest),
        .commit = std::string(build_info().commit),
        .dirty = build_info().dirty};
}

Result<gates::Score>
look_for(unsigned number, sim::StrategyKind strategy, const ScoreOptions& options) {
    const sim::Protocol wrong = protocol(number);
    gates::Score score = blank_score(number);
    score.strategy = sim::to_string(strategy);
    score.limit_ns = static_cast<std::uint64_t>(options.limit.count());
    const auto begin = spent();
    const auto used = [begin] { return spent() - begin; };
    const auto note_time = [&] { score.processor_ns = static_cast<std::uint64_t>(used().count()); };
    sim::SweepOptions sweeping{
        .strategy = {.kind = strategy, .faults = options.faults},
        .first = options.first,
        .seeds = first_round,
        .jobs = options.jobs,
        .twin_every = 0,
        .seed_seconds = seed_seconds};
    sweeping.interrupted = InterruptGuard::seen;
    for (std::uint64_t round = 0; round < rounds_max; ++round) {
        for (const Scenario& scenario : options.scenarios) {
            // Processor time of workers is known when they have ended: wall time bounds them.
            const auto left = options.limit - used();
            if (left.count() <= 0 || InterruptGuard::seen()) {
                note_time();
                return score;
            }
            sweeping.time = left / options.jobs;
            PROMTACT_TRY_ASSIGN(
                const sim::SweepReport report, sim::sweep(wrong, scenario, sweeping));
            score.seeds += report.totals.seeds;
            if (report.failures.empty()) {
                score.property = never_reached(report);
                if (score.property.empty()) continue;
                score.killed = true;
                score.scenario = scenario.name;
                score.seed = sweeping.first;
                note_time();
                return score;
            }
            const sim::SweepFailure& failure = report.failures.front();
            score.killed = true;
            score.property =
                failure.outcome.property.empty() ? failure.outcome.text : failure.outcome.property;
            score.scenario = scenario.name;
            score.seed = failure.seed;
            note_time();
            if (options.shrink_runs > 0 && !failure.ended_process && failure.case_text.empty()) {
                PROMTACT_TRY_ASSIGN(
                    score.small,
                    shrunk_weight(
                        wrong, scenario, sweeping.strategy, failure.seed, options.shrink_runs));
            }
            return score;
        }
        sweeping.first += sweeping.seeds;
        sweeping.seeds *= 4;
    }
    note_time();
    return score;
}

} // namespace promtact::raft_mutants
