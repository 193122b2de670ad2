// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <ctime>
#include <utility>

#include <sys/resource.h>

#include <promtact/scenario/read_scenario.hpp>

#include "case_edits_internal.hpp"
#include "link_order_internal.hpp"
#include "liveness_premise_internal.hpp"
#include "program/child_internal.hpp"
#include "program/program_internal.hpp"
#include "shrink_once_internal.hpp"
#include "simpler_scenario_internal.hpp"
#include "slow_network_internal.hpp"
#include "smallest_failure_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::uint64_t seeds_tried = 100'000;
constexpr std::uint64_t short_runs_tried = 10'000'000;
constexpr std::uint64_t failures_tried = 256;
constexpr std::uint64_t seeds_of_each = 100; // simpler scenario

/// CPU time of this process and its children: crash probes and node programs.
std::chrono::nanoseconds processor_time() {
    rusage children{};
    ::getrusage(RUSAGE_CHILDREN, &children);
    return std::chrono::seconds(children.ru_utime.tv_sec + children.ru_stime.tv_sec) +
           std::chrono::microseconds(children.ru_utime.tv_usec + children.ru_stime.tv_usec) +
           std::chrono::microseconds(std::clock() / (CLOCKS_PER_SEC / 1'000'000)) +
           program::children_cpu_time();
}

/// A failure, and the scenario of which its seed is one.
struct Start {
    Scenario scenario{};
    SweepFailure failure{};
};

class Smallest {
  public:
    Smallest(
        const Protocol& protocol, const StrategyOptions& strategy, const ShrinkBudget& budget,
        SmallCases& cases)
        : protocol_(protocol), strategy_(strategy), budget_(budget), cases_(cases) {}

    std::optional<ShrinkReport> of(const Start& first) {
        if (budget_.runs == 0 || !first.failure.case_text.empty())
            return small(first, budget_.runs, budget_.time);
        const auto before = processor_time();
        auto found = small(first, 1, budget_.time); // as it was found
        if (!found) return found;
        const bool slow = processor_time() - before > budget_.time / 200;
        cases_.pass_interim(*found);
        // The later stages change the workload and add disturbances.
        const Case& run = found->small.run;
        if (LivenessPremise::of(protocol_, run, run_case(protocol_, run)))
            return small(first, budget_.runs, budget_.time);
        // With few runs to spend, another failing seed may never come: this one goes first.
        const Start simple = slow ? first : simplified(first);
        auto best =
            slow ? small(first, runs_left(), last_slice()) : smallest_from(simple, first.scenario);
        if (!best) return found;
        best = smallest_of_seeds(first, simple, *std::move(best));
        best = smallest_of_short_runs(first, *std::move(best));
        if (!best->finished) best = shrunk(best->small.run, budget_.time, runs_left());
        best->before = found->before;
        best->runs = spent_;
        return best;
    }

  private:
    /// It does not get simpler, or there is nothing left to try it with.
    [[nodiscard]] bool is_over(const ShrinkReport& best, std::chrono::nanoseconds time) const {
        const std::uint64_t weight = best.after.weight();
        // A larger case has more room to improve, so it gets more tries.
        const bool stalled = spent_ - progress_runs_ > 200 * weight * weight * weight ||
                             processor_time() - progress_time_ > patience();
        return weight <= 2 || stalled || runs_left() == 0 || over(time);
    }
    /// Whether a correct protocol could be stuck too, on the network that this seed draws.
    [[nodiscard]] bool
    may_accuse(const Scenario& scenario, std::uint64_t seed, const Outcome& outcome) const {
        return outcome.verdict == engine::Verdict::stuck &&
               is_harsher(
                   protocol_, scenario, plan(strategy_, scenario, protocol_.abilities, seed));
    }
    /// How long a randomised search goes on without finding anything smaller.
    [[nodiscard]] std::chrono::nanoseconds patience() const { return budget_.time / 15; }
    void note_progress() {
        progress_runs_ = spent_;
        progress_time_ = processor_time();
    }
    void keep_smaller(ShrinkReport& best, ShrinkReport other) {
        if (other.after.weight() < best.after.weight()) note_progress();
        if (is_smaller(other.after, best.after)) best = std::move(other);
    }
    /// Of other failures of both scenarios: what the simpler one lacks may take many fates to make
    /// up for.
    ShrinkReport smallest_of_seeds(const Start& first, const Start& simple, ShrinkReport best) {
        std::vector<Start> starts{first};
        if (scenario::write_scenario(simple.scenario) != scenario::write_scenario(first.scenario))
            starts.push_back(simple);
        std::uint64_t failures = 1;
        note_progress();
        for (std::uint64_t n = 0; n < seeds_tried && failures < failures_tried; ++n) {
            if (is_over(best, budget_.time / 2)) break;
            Start next = starts[n % starts.size()];
            next.failure.seed += n / starts.size() + 1;
            if (may_accuse(next.scenario, next.failure.seed, next.failure.outcome)) continue;
            auto other = smallest_from(next, first.scenario);
            if (!other) continue;
            ++failures;
            keep_smaller(best, *std::move(other));
        }
        return best;
    }
    /// Of other seeds of a small case, with chance as it was: such runs are short, so many can be
    /// tried, and those that fail have little to leave out.
    ShrinkReport smallest_of_short_runs(const Start& first, ShrinkReport best) {
        Case here = best.small.run;
        std::uint64_t failures = 0;
        note_progress();
        for (std::uint64_t n = 1; n <= short_runs_tried && failures < failures_tried; ++n) {
            // What is not finished yet is made small in the rest of the time.
            if (is_over(best, best.finished ? budget_.time : last_slice())) break;
            const Case next = with_chance(here, first, n);
            if (!protocol_.problems(next).empty()) break;
            ++spent_;
            const std::string bound = bound_of(first.failure.outcome);
            const RunReport report = run_case(protocol_, next, {.until_kept = bound});
            if (!same_failure(outcome_of(report), first.failure.outcome)) continue;
            ++failures;
            ShrinkReport other = bent(shrunk(next, slice(), runs_left()), first.scenario);
            // One that is hardly larger is as good a place to go on from.
            if (other.after.weight() <= best.after.weight() + 1) here = other.small.run;
            keep_smaller(best, std::move(other));
        }
        return best;
    }
    /// What links do is up to another seed, and to the faults of all links. It may take a little
    /// longer to fail, unless it fails by taking too long.
    static Case with_chance(Case run, const Start& first, std::uint64_t number) {
        const Scenario& all = first.scenario;
        run.fates.reset();
        // Another seed gives clients other operations, so the few that were kept mean little.
        if (run.scenario.workload) {
            run.without_commands.clear();
            run.skipped_turns.clear();
        }
        std::vector<Fault> ordered = run.scenario.faults;
        std::erase_if(ordered, [](const Fault& fault) { return !orders_links(fault); });
        keep_faults(run, [](const Fault& fault) { return !engine::is_link_fault(fault.kind); });
        run.scenario.seed = first.failure.seed + number;
        if (first.failure.outcome.verdict != engine::Verdict::stuck)
            run.scenario.steps = std::min(run.scenario.steps * 3 / 2, all.steps);
        run.scenario.drop = all.drop;
        run.scenario.max_delay = all.max_delay;
        run.scenario.duplicate = all.duplicate;
        for (const Fault& fault : all.faults) {
            const bool of_all =
                engine::is_link_fault(fault.kind) && fault.a.empty() && !orders_links(fault);
            if (of_all && fault.start.value() <= run.scenario.steps) add_fault(run, fault);
        }
        for (const Fault& fault : ordered)
            add_fault(run, fault);
        return run;
    }

    /// No start may take more than that of the time: others may be easier to make small.
    static constexpr int slices = 4;
    [[nodiscard]] std::chrono::nanoseconds last_slice() const {
        return budget_.time * (slices - 1) / slices;
    }
    /// When the time of what begins now is over, since the beginning of all.
    [[nodiscard]] std::chrono::nanoseconds slice() const {
        return std::min(budget_.time, processor_time() - begin_ + budget_.time / slices);
    }
    [[nodiscard]] std::uint64_t runs_left() const {
        return budget_.runs - std::min(budget_.runs, spent_);
    }
    /// Asked before every run.
    [[nodiscard]] bool over(std::chrono::nanoseconds time) const {
        limit_run(budget_.run_seconds);
        return processor_time() - begin_ >= time || (budget_.interrupted && budget_.interrupted());
    }

    /// Without what is not needed for some seed to fail alike, found within half of what there is
    /// to spend.
    Start simplified(Start start) {
        for (std::size_t at = 0; spent_ < budget_.runs / 2 && !over(budget_.time / 2);) {
            const auto candidates = simpler_scenarios(start.scenario);
            if (at >= candidates.size()) break;
            if (const auto seed = failing_seed(candidates[at], start.failure)) {
                start.scenario = candidates[at];
                start.failure.seed = *seed;
            } else {
                ++at;
            }
        }
        return start;
    }
    std::optional<std::uint64_t>
    failing_seed(const Scenario& scenario, const SweepFailure& failure) {
        const std::chrono::nanoseconds end =
            std::min(budget_.time / 2, processor_time() - begin_ + budget_.time / 25);
        for (std::uint64_t n = 0; n < seeds_of_each && !over(end); ++n) {
            ++spent_;
            if (may_accuse(scenario, failure.seed + n, failure.outcome)) continue;
            const Case run = plan(strategy_, scenario, protocol_, failure.seed + n);
            if (!protocol_.problems(run).empty()) return std::nullopt;
            const RunReport report =
                run_case(protocol_, run, {.until_kept = bound_of(failure.outcome)});
            if (same_failure(outcome_of(report), failure.outcome)) return failure.seed + n;
        }
        return std::nullopt;
    }

    std::optional<ShrinkReport>
    small(const Start& start, std::uint64_t runs, std::chrono::nanoseconds time) {
        limit_run(budget_.run_seconds);
        const SweepFailure& failure = start.failure;
        Case run = plan(strategy_, start.scenario, protocol_, failure.seed);
        if (!failure.case_text.empty()) {
            const auto kept = read_recording(failure.case_text, "the failing case");
            if (!kept) return std::nullopt;
            run = kept->run;
        }
        if (runs == 0) {
            ShrinkReport whole{.small = record(protocol_, run)};
            const Outcome& again = whole.small.outcome;
            const bool hangs = program::is_hang(again) && program::is_hang(failure.outcome);
            if (!hangs && !same_failure(again, failure.outcome)) return std::nullopt;
            return whole;
        }
        if (!same_failure(outcome_of(run_case(protocol_, run)), failure.outcome))
            return std::nullopt;
        return shrunk(run, time, runs);
    }
    ShrinkReport shrunk(const Case& run, std::chrono::nanoseconds time, std::uint64_t runs) {
        ShrinkReport report = shrink(protocol_, run, options(runs, time));
        spent_ += report.runs;
        return report;
    }
    /// Made small, then the smallest around that.
    std::optional<ShrinkReport> smallest_from(const Start& start, const Scenario& scenario) {
        auto report = small(start, runs_left(), slice());
        if (!report) return report;
        return bent(*std::move(report), scenario);
    }
    /// The smallest around it. Messages are as late as those of the scenario.
    ShrinkReport bent(ShrinkReport report, const Scenario& scenario) {
        if (!report.finished) return report;
        const std::uint64_t before = std::exchange(report.runs, 0);
        const std::uint64_t delay_max = scenario.max_delay.value;
        const auto until = std::min(slice(), processor_time() - begin_ + patience());
        report = shrink_near(protocol_, std::move(report), delay_max, options(runs_left(), until));
        spent_ += report.runs;
        report.runs += before;
        return report;
    }
    ShrinkOptions options(std::uint64_t runs, std::chrono::nanoseconds time) {
        ShrinkOptions options{.runs_max = runs};
        const auto used = std::min(processor_time() - begin_, time);
        options.give_up = [this, time, used](unsigned percent) {
            return over(used + (time - used) * percent / 100);
        };
        options.progress = [this](const ShrinkState& state) { cases_.hear(state, spent_); };
        return options;
    }

    const Protocol& protocol_;
    const StrategyOptions& strategy_;
    const ShrinkBudget& budget_;
    SmallCases& cases_;
    std::chrono::nanoseconds begin_ = processor_time();
    std::uint64_t spent_ = 0;         // runs
    std::uint64_t progress_runs_ = 0; // when the search began or last found a smaller case
    std::chrono::nanoseconds progress_time_{};
};

} // namespace

std::optional<ShrinkReport> smallest_failure(
    const Protocol& protocol, const Scenario& scenario, const StrategyOptions& strategy,
    const SweepFailure& first, const ShrinkBudget& budget, SmallCases& cases) {
    if (protocol.name.starts_with(program::name_prefix)) {
        program::end_audits();
        program::pin_here();
    }
    return Smallest(protocol, strategy, budget, cases).of({scenario, first});
}

} // namespace promtact::sim
