// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "witnesses.hpp"

#include <algorithm>
#include <map>

#include <promtact/cli/long_run.hpp>
#include <promtact/raft_sim/protocol.hpp>
#include <promtact/sim/sweep.hpp>

#include "protocols.hpp"

namespace promtact::raft_mutants {
namespace {

constexpr std::uint64_t runs_of_scenario = 2; // at most: where it shows always, others count, too
constexpr std::uint64_t round = 4;            // seeds of each scenario
constexpr std::chrono::nanoseconds time_for_all = std::chrono::seconds(5); // of a processor
constexpr std::string_view ended = "the process goes on"; // broken by a crash, or a run without end

class Witnesses {
  public:
    /// One run that showed the mistake.
    void hear(const sim::SweepFailure& failure) {
        ++runs_;
        if (failure.outcome.property.empty()) return add(ended, true);
        std::vector<std::string_view> all;
        std::string_view rest = failure.outcome.property;
        while (!rest.empty()) {
            const std::size_t end = std::min(rest.find(raft_sim::between), rest.size());
            all.push_back(rest.substr(0, end));
            rest.remove_prefix(std::min(end + raft_sim::between.size(), rest.size()));
        }
        for (const std::string_view property : all)
            add(property, all.size() == 1);
    }
    [[nodiscard]] std::uint64_t runs() const noexcept { return runs_; }
    void tell(gates::Score& score) const {
        score.runs = runs_;
        score.seen.clear();
        for (const auto& [property, sighting] : seen_)
            score.seen.push_back(sighting);
    }

  private:
    void add(std::string_view property, bool alone) {
        gates::Sighting& sighting = seen_[std::string(property)];
        sighting.property = property;
        ++sighting.runs;
        sighting.alone += alone ? 1 : 0;
    }
    std::uint64_t runs_ = 0;
    std::map<std::string, gates::Sighting> seen_{};
};

} // namespace

Result<void> hear_witnesses(unsigned number, const ScoreOptions& options, gates::Score& score) {
    const sim::Protocol wrong = protocol(number, Until::end);
    const auto kind = sim::strategy_from(score.strategy);
    PROMTACT_ASSERT(kind.has_value());
    Witnesses witnesses;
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
            witnesses.hear(failure);
    }
    const auto begin = spent();
    sweeping.first = options.first;
    sweeping.seeds = round;
    sweeping.jobs = options.jobs;
    while (witnesses.runs() < options.witnesses) {
        for (const Scenario& scenario : options.scenarios) {
            const auto left = time_for_all - (spent() - begin);
            const bool enough = witnesses.runs() >= options.witnesses;
            if (left.count() <= 0 || enough || InterruptGuard::seen()) {
                witnesses.tell(score);
                return {};
            }
            sweeping.time = left / options.jobs;
            PROMTACT_TRY_ASSIGN(
                const sim::SweepReport report, sim::sweep(wrong, scenario, sweeping));
            const std::size_t few = std::min<std::size_t>(report.failures.size(), runs_of_scenario);
            for (std::size_t n = 0; n < few; ++n)
                witnesses.hear(report.failures[n]);
        }
        sweeping.first += sweeping.seeds;
    }
    witnesses.tell(score);
    return {};
}

} // namespace promtact::raft_mutants
