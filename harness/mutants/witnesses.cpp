// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/cli/long_run.hpp>
#include <promtact/raft_sim/protocol.hpp>
#include <promtact/sim/sweep.hpp>

#include "protocols.hpp"
#include "score.hpp"

namespace promtact::raft_mutants {
namespace {

constexpr std::uint64_t runs_of_scenario = 2; // at most: where it shows always, others count, too
constexpr std::uint64_t round = 4;            // seeds of each scenario
constexpr std::chrono::nanoseconds time_for_all = std::chrono::seconds(5); // of a processor
constexpr std::string_view ended = "the process goes on"; // broken by a crash, or a run without end

/// Keeps the sightings sorted by property.
void add_sighting(gates::Score& score, std::string_view property, bool alone) {
    auto at = std::ranges::lower_bound(score.seen, property, {}, &gates::Sighting::property);
    if (at == score.seen.end() || at->property != property)
        at = score.seen.insert(at, gates::Sighting{.property = std::string(property)});
    ++at->runs;
    at->alone += alone ? 1 : 0;
}

/// Counts one run that killed the mutant.
void hear(const sim::SweepFailure& failure, gates::Score& score) {
    ++score.runs;
    if (failure.outcome.property.empty()) return add_sighting(score, ended, true);
    std::vector<std::string_view> all;
    std::string_view rest = failure.outcome.property;
    while (!rest.empty()) {
        const std::size_t end = std::min(rest.find(raft_sim::between), rest.size());
        all.push_back(rest.substr(0, end));
        rest.remove_prefix(std::min(end + raft_sim::between.size(), rest.size()));
    }
    for (const std::string_view property : all)
        add_sighting(score, property, all.size() == 1);
}

} // namespace

Result<void> hear_witnesses(unsigned number, const ScoreOptions& options, gates::Score& score) {
    const sim::Protocol wrong = protocol(number, Until::end);
    const auto kind = sim::strategy_from(score.strategy);
    PROMTACT_ASSERT(kind.has_value());
    sim::SweepOptions sweeping{
        .strategy = {.kind = *kind, .faults = options.faults},
        .first = score.seed,
        .seeds = 1,
        .jobs = 1,
        .twin_every = 0,
        .seed_seconds = seed_seconds,
        .keep_going = true};
    sweeping.interrupted = InterruptGuard::seen;
    // The run that was found counts, however seldom there is another one.
    for (const Scenario& scenario : options.scenarios) {
        if (scenario.name != score.scenario) continue;
        PROMTACT_TRY_ASSIGN(const sim::SweepReport report, sim::sweep(wrong, scenario, sweeping));
        for (const sim::SweepFailure& failure : report.failures)
            hear(failure, score);
    }
    const auto begin = spent();
    sweeping.first = options.first;
    sweeping.seeds = round;
    sweeping.jobs = options.jobs;
    while (score.runs < options.witnesses) {
        for (const Scenario& scenario : options.scenarios) {
            const auto left = time_for_all - (spent() - begin);
            const bool enough = score.runs >= options.witnesses;
            if (left.count() <= 0 || enough || InterruptGuard::seen()) return {};
            sweeping.time = left / options.jobs;
            PROMTACT_TRY_ASSIGN(
                const sim::SweepReport report, sim::sweep(wrong, scenario, sweeping));
            const std::size_t few = std::min<std::size_t>(report.failures.size(), runs_of_scenario);
            for (std::size_t n = 0; n < few; ++n)
                hear(report.failures[n], score);
        }
        sweeping.first += sweeping.seeds;
    }
    return {};
}

} // namespace promtact::raft_mutants
