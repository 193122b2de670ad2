// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/scenario/read_scenario.hpp>

#include "case_edits_internal.hpp"
#include "cpu_time_internal.hpp"
#include "liveness_premise_internal.hpp"
#include "node/progress_internal.hpp"
#include "program/child_internal.hpp"
#include "program/program_internal.hpp"
#include "run/link_order_internal.hpp"
#include "scaled_scenarios_internal.hpp"
#include "shrink_once_internal.hpp"
#include "simpler_scenario_internal.hpp"
#include "smallest_failure_internal.hpp"
#include "sweep/slow_network_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::uint64_t seeds_tried = 100'000;
constexpr std::uint64_t short_runs_tried = 10'000'000;
constexpr std::uint64_t failures_tried = 256;
constexpr std::uint64_t seeds_of_each = 100; // simpler scenario
/// In runs of the whole scenario, of which shrinking the first failure takes hundreds.
constexpr std::uint64_t miniature_work_max = 100;
/// A case with so few faults, commands and fates is read at a glance.
constexpr std::size_t readable_weight = 4;

bool is_readable(const ShrinkReport& report) {
    return report.finished && report.after.weight() <= readable_weight;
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
        limit_run(budget_.run_seconds);
        const std::optional<Case> run = case_of(first);
        if (!run) return std::nullopt;
        const Outcome& wanted = first.failure.outcome;
        if (budget_.runs == 0) return unshrunk(*run, wanted);
        const RunReport report = run_case(protocol_, *run);
        if (!same_failure(outcome_of(report), wanted)) return std::nullopt;
        // However short the time is, the case ends at its violation.
        const auto before = processor_time();
        limit_run(budget_.run_seconds);
        ShrinkReport best = shrink_once(protocol_, *run, {.runs_max = 2}, false);
        const bool slow = processor_time() - before > budget_.time / 600;
        const CaseSize found = best.before;
        spent_ = best.runs;
        if (over(budget_.time)) return best;
        cases_.pass_interim(best);
        // A correct protocol can be stuck in a miniature too, where faults crowd its start.
        if (wanted.verdict != engine::Verdict::stuck) try_miniatures(first, best);
        // The searches change the workload and add disturbances.
        const bool searches =
            first.failure.case_text.empty() && !LivenessPremise::of(protocol_, *run, report);
        if (!is_readable(best) && searches) {
            search(first, slow, best);
        } else if (!is_readable(best) && runs_left() > 0 && !over(budget_.time)) {
            ShrinkReport other = shrunk(*run, budget_.time, runs_left());
            best.finished = best.finished || other.finished;
            keep_smaller(best, std::move(other));
        }
        if (searches && is_readable(best)) best = smallest_of_short_runs(first, std::move(best));
        if (searches && !best.finished && runs_left() > 0 && !over(budget_.time))
            keep_smaller(best, shrunk(best.small.run, budget_.time, runs_left()));
        best.before = found;
        best.runs = spent_;
        return best;
    }

  private:
    void try_miniatures(const Start& first, ShrinkReport& best) {
        ScaledScenarios miniatures(protocol_, first.scenario, strategy_, first.failure);
        const auto end = std::min(budget_.time, processor_time() - begin_ + budget_.time / 10);
        const auto is_done = [&] {
            if (best.finished)
                return is_over(best, budget_.time / slices) || is_out_of_patience(true);
            return miniatures.work() >= miniature_work_max || spent_ >= budget_.runs / slices ||
                   over(end);
        };
        while (!miniatures.empty() && !is_done()) {
            ++spent_;
            if (const auto run = miniatures.try_next()) keep_smaller(best, shrunk_quickly(*run));
        }
    }
    /// slow: so few runs fit the time that another failing seed may never come
    void search(const Start& first, bool slow, ShrinkReport& best) {
        const Start simple = slow ? with_one_client(first) : simplified(first);
        auto other = slow ? small(simple, last_slice()) : smallest_from(simple, first.scenario);
        if (!other) return;
        // Not from the best miniature, whose crowded faults are a poor start for this.
        other = smallest_of_seeds(first, simple, *std::move(other));
        if (!is_readable(*other)) other = smallest_of_short_runs(first, *std::move(other));
        keep_smaller(best, *std::move(other));
    }
    /// It does not get simpler, or there is nothing left to try it with.
    [[nodiscard]] bool is_over(const ShrinkReport& best, std::chrono::nanoseconds time) const {
        const std::uint64_t weight = best.after.weight();
        // A larger case has more room to improve, so it gets more tries.
        const bool stalled = spent_ - progress_runs_ > 200 * weight * weight * weight ||
                             is_out_of_patience(weight <= readable_weight);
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
    /// hasty: there is little to gain, so wait only as long as it took to get here
    [[nodiscard]] bool is_out_of_patience(bool hasty) const {
        const auto most = hasty
                              ? std::clamp(progress_time_ - begin_, patience() / 6, patience() / 3)
                              : patience();
        return processor_time() - progress_time_ > most;
    }
    void note_progress() {
        progress_runs_ = spent_;
        progress_time_ = processor_time();
    }
    void keep_smaller(ShrinkReport& best, ShrinkReport other) {
        if (other.after.weight() < best.after.weight()) note_progress();
        if (is_smaller(other.after, best.after) ||
            (!best.finished && !is_smaller(best.after, other.after)))
            best = std::move(other);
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
        const bool thorough = !is_readable(best);
        const bool stuck = first.failure.outcome.verdict == engine::Verdict::stuck;
        Case here = best.small.run;
        std::uint64_t failures = 0;
        note_progress();
        for (std::uint64_t n = 1; n <= short_runs_tried && failures < failures_tried; ++n) {
            // What is not finished yet is made small in the rest of the time.
            if (is_over(best, best.finished ? budget_.time : last_slice())) break;
            const Case next =
                with_chance(thorough || stuck ? here : reduced(here, first.scenario, n), first, n);
            if (!protocol_.problems(next).empty()) break;
            ++spent_;
            const std::string bound = bound_of(first.failure.outcome);
            const RunReport report = stuck ? run_case(protocol_, next, {.until_kept = bound})
                                           : detail::run_without_probe(protocol_, next, {});
            if (!same_failure(outcome_of(report), first.failure.outcome)) continue;
            if (!thorough && !stuck && fails_final_check(next, report)) continue;
            ++failures;
            ShrinkReport other = thorough ? bent(shrunk(next, slice(), runs_left()), first.scenario)
                                          : shrunk_quickly(next);
            // One that is hardly larger is as good a place to go on from.
            if (thorough ? other.after.weight() <= best.after.weight() + 1
                         : is_smaller(other.after, best.after))
                here = other.small.run;
            keep_smaller(best, std::move(other));
        }
        return best;
    }
    /// In turn with one client, without a fault as well, and at half its steps. Unchanged, it would
    /// fail most often and gain least.
    static Case reduced(Case run, const Scenario& whole, std::uint64_t number) {
        if (number % 3 == 0) {
            run.scenario = scaled_down(run.scenario, run.scenario.nodes, 2);
            return run;
        }
        if (run.scenario.workload) {
            run.scenario.workload->clients = 1;
            if (whole.workload->end == end_of_run) run.scenario.workload->end = end_of_run;
        }
        if (number % 3 == 1 || run.scenario.faults.empty()) return run;
        std::uint64_t which = number / 3 % run.scenario.faults.size();
        keep_faults(
            run, [&which](const Fault& fault) { return which-- != 0 || orders_links(fault); });
        return run;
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
    /// The simplification that gains most: requests that only set the stage for another client,
    /// such as those that open its connections, cannot be removed one by one.
    Start with_one_client(const Start& start) {
        if (!start.scenario.workload || start.scenario.workload->clients == 1) return start;
        Start one = start;
        one.scenario.workload->clients = 1;
        const std::optional<std::uint64_t> seed = failing_seed(one.scenario, one.failure);
        if (!seed) return start;
        one.failure.seed = *seed;
        return one;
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

    [[nodiscard]] std::optional<Case> case_of(const Start& start) const {
        const SweepFailure& failure = start.failure;
        if (failure.case_text.empty())
            return plan(strategy_, start.scenario, protocol_, failure.seed);
        const auto kept = read_recording(failure.case_text, "the failing case");
        return kept ? std::optional(kept->run) : std::nullopt;
    }
    [[nodiscard]] std::optional<ShrinkReport>
    unshrunk(const Case& run, const Outcome& wanted) const {
        ShrinkReport whole{.small = record(protocol_, run)};
        const Outcome& again = whole.small.outcome;
        const bool hangs = program::is_hang(again) && program::is_hang(wanted);
        if (!hangs && !same_failure(again, wanted)) return std::nullopt;
        return whole;
    }
    std::optional<ShrinkReport> small(const Start& start, std::chrono::nanoseconds time) {
        if (runs_left() == 0 || over(time)) return std::nullopt;
        const std::optional<Case> run = case_of(start);
        if (!run || !same_failure(outcome_of(run_case(protocol_, *run)), start.failure.outcome))
            return std::nullopt;
        return shrunk(*run, time, runs_left());
    }
    ShrinkReport shrunk(const Case& run, std::chrono::nanoseconds time, std::uint64_t runs) {
        ShrinkReport report = shrink(protocol_, run, options(runs, time));
        spent_ += report.runs;
        return report;
    }
    /// In one pass, for a short run of which there are many more.
    ShrinkReport shrunk_quickly(const Case& run) {
        ShrinkReport report =
            shrink_once(protocol_, run, options(runs_left(), budget_.time), false);
        spent_ += report.runs;
        return report;
    }
    /// Made small, then the smallest around that.
    std::optional<ShrinkReport> smallest_from(const Start& start, const Scenario& scenario) {
        auto report = small(start, slice());
        if (!report) return report;
        return bent(*std::move(report), scenario);
    }
    /// The smallest around it. Messages are as late as those of the scenario.
    ShrinkReport bent(ShrinkReport report, const Scenario& scenario) {
        if (!report.finished || report.after.weight() <= 2 || over(budget_.time)) return report;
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
