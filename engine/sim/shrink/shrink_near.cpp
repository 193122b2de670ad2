// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include <promtact/base/choice.hpp>
#include <promtact/sim/run.hpp>

#include "case_edits_internal.hpp"
#include "liveness_premise_internal.hpp"
#include "numbers_internal.hpp"
#include "run/link_order_internal.hpp"
#include "shrink_once_internal.hpp"

namespace promtact::sim {
namespace {

/// Tries in a row without progress. A case with few faults and fates has few neighbours.
std::uint64_t tries_in_vain(const CaseSize& size) {
    const std::uint64_t parts = size.faults + size.fates;
    return std::clamp<std::uint64_t>(400 * parts * parts, 100, 10'000);
}

/// A walk over cases that fail alike, of which none is larger or longer than the one before. Most
/// steps bend what is there, since nearly half of those still fail, and then something else may be
/// left out; things that come from nowhere hardly ever do any good.
class Walk {
  public:
    Walk(const Protocol& protocol, const ShrinkReport& small, std::uint64_t delay_max)
        : protocol_(protocol), wanted_(small.small.outcome), delay_max_(delay_max),
          here_(numbered(small.small.run)) {
        if (!here_.fates) here_ = with_fates(protocol, here_);
        static_cast<void>(accept(here_));
    }
    [[nodiscard]] const Case& here() const noexcept { return here_; }

    /// True: the case is smaller now.
    bool step(std::uint64_t number) {
        stream_ = ChoiceStream(number, user_purpose(1), 0);
        drawn_ = 0;
        Case next = here_;
        if (draw(6) > 0) {
            for (std::uint64_t left = 1 + draw(3); left > 0; --left)
                bend(next);
            if (draw(3) > 0) take_out(next);
        } else {
            const std::uint64_t out = 1 + draw(3);
            for (std::uint64_t left = out; left > 0; --left)
                take_out(next);
            for (std::uint64_t left = out - draw(2); left > 0; --left)
                put_in(next);
        }
        return accept(std::move(next));
    }

  private:
    /// Keeps the names of all messages.
    class Names final : public engine::FateEditor {
      public:
        void edit(const engine::FateKey& key, engine::Fate&) override { all.push_back(key); }
        std::vector<engine::FateKey> all{};
    };

    bool accept(Case next) {
        if (!protocol_.problems(next).empty()) return false;
        Names names;
        const RunOptions options{.editor = &names, .until_kept = bound_of(wanted_)};
        const RunReport report = run_case(protocol_, next, options);
        if (!same_failure(outcome_of(report), wanted_)) return false;
        const std::size_t weight = next.scenario.faults.size() + next.fates->size() +
                                   numbers(report.commands, next.without_commands).size();
        if (weight > weight_) return false;
        Step last = std::max(report.end.step, Step(1));
        for (const Fault& fault : next.scenario.faults)
            last = std::max(last, fault.start);
        next.scenario.steps = last.value();
        here_ = std::move(next);
        names_ = std::move(names.all);
        commands_ = report.commands;
        return std::exchange(weight_, weight) > weight;
    }

    std::uint64_t draw(std::uint64_t bound) {
        return stream_.below(ChoicePosition{drawn_++}, bound);
    }
    engine::Fate fate() {
        engine::Fate fate{.delay = draw(delay_max_ + 1)};
        if (fate.delay == 0) fate.lost = {engine::Cause::editor};
        return fate;
    }
    Fault cut(const Scenario& scenario) {
        const Step start(1 + draw(scenario.steps));
        Fault cut{.kind = FaultKind::isolate, .start = start};
        cut.end = start + 1 + draw(scenario.steps);
        cut.a = {NodeId(static_cast<std::uint32_t>(draw(scenario.nodes)) + 1)};
        const NodeId b(static_cast<std::uint32_t>(draw(scenario.nodes)) + 1);
        if (b == cut.a.front()) return cut;
        cut.kind = FaultKind::link;
        cut.b = {b};
        return cut;
    }

    void take_out(Case& run) {
        const std::vector<std::uint64_t> commands = numbers(commands_, run.without_commands);
        const std::size_t faults = run.scenario.faults.size();
        const std::size_t fates = run.fates->size();
        if (faults + fates + commands.size() == 0) return;
        std::size_t which = draw(faults + fates + commands.size());
        if (which >= faults + fates) {
            run.without_commands.insert(commands[which - faults - fates]);
        } else if (which >= faults) {
            run.fates->erase(nth_fate(run, which - faults));
        } else {
            keep_faults(
                run, [&which](const Fault& fault) { return which-- != 0 || orders_links(fault); });
        }
    }
    void put_in(Case& run) {
        const std::uint64_t kind = draw(8);
        if (kind == 0) {
            run.without_commands.erase(1 + draw(commands_ + 1));
        } else if (kind == 1) {
            add_fault(run, cut(run.scenario));
        } else if (!names_.empty()) {
            run.fates->insert_or_assign(names_[draw(names_.size())], fate());
        }
    }
    /// A message comes a little earlier or later, a fault begins or ends so.
    void bend(Case& run) {
        const std::size_t faults = run.scenario.faults.size();
        if (faults + run.fates->size() == 0) return;
        const std::size_t which = draw(faults + run.fates->size());
        const bool later = draw(2) == 0;
        const std::uint64_t by = 1 + draw(8);
        if (which < faults) {
            Fault& fault = run.scenario.faults[which];
            if (orders_links(fault)) return;
            Step& edge = draw(2) == 0 ? fault.start : fault.end;
            const std::uint64_t now = std::min(edge.value(), run.scenario.steps + 1);
            edge = Step(later ? now + by : now - std::min(now, by));
            fault.end = std::max(fault.end, fault.start + 1);
            return;
        }
        engine::Fate& fate = nth_fate(run, which - faults)->second;
        if (fate.is_lost() || draw(8) == 0) {
            fate = this->fate();
        } else {
            fate.delay = later ? std::min(fate.delay + by, delay_max_)
                               : fate.delay - std::min(fate.delay, by);
        }
    }
    static engine::FateBook::iterator nth_fate(Case& run, std::size_t n) {
        return std::next(run.fates->begin(), static_cast<std::ptrdiff_t>(n));
    }

    const Protocol& protocol_;
    Outcome wanted_;
    std::uint64_t delay_max_;
    Case here_;
    std::size_t weight_ = ~std::size_t{0};
    std::uint64_t commands_ = 0;
    std::vector<engine::FateKey> names_{};
    ChoiceStream stream_{0, user_purpose(1), 0};
    std::uint64_t drawn_ = 0;
};

} // namespace

ShrinkReport shrink_near(
    const Protocol& protocol, ShrinkReport small, std::uint64_t delay_max,
    const ShrinkOptions& options) {
    const Case& start = small.small.run;
    if (LivenessPremise::of(protocol, start, run_case(protocol, start))) return small;
    ShrinkOptions rest = options;
    if (options.give_up) rest.give_up = [&options](unsigned) { return options.give_up(100); };
    Walk walk(protocol, small, delay_max);
    std::uint64_t in_vain = 0;
    for (std::uint64_t number = 1; in_vain < tries_in_vain(small.after); ++number) {
        if (small.runs >= options.runs_max || (rest.give_up && rest.give_up(100))) break;
        ++small.runs;
        in_vain = walk.step(number) ? 0 : in_vain + 1;
    }
    rest.runs_max = options.runs_max - std::min(options.runs_max, small.runs);
    ShrinkReport next = shrink_once(protocol, walk.here(), rest, false);
    next.runs += small.runs;
    small.runs = next.runs;
    next.before = small.before;
    return is_smaller(next.after, small.after) ? next : small;
}

} // namespace promtact::sim
