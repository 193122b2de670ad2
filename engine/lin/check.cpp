// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Splits a history by key and shares the budget between the keys.
#include <algorithm>
#include <array>
#include <list>
#include <map>
#include <utility>

#include <promtact/lin/check.hpp>
#include <promtact/lin/decide.hpp>

#include "conflict_internal.hpp"

namespace promtact::lin {
namespace detail {
namespace {

class Checker {
  public:
    Checker(const HistoryView& history, const CheckOptions& options)
        : history_(history), options_(options), meter_(options.give_up) {
        PROMTACT_ASSERT(history.size <= none / 2);
        for (Index i = 0; i < history.size; ++i) {
            const OperationView operation = history.at(i);
            by_key_[operation.key].push_back(i);
            answered_ += operation.answered ? 1 : 0;
        }
    }

    Decision run() {
        if (answered_ < options_.answered_min) return {.verdict = Verdict::vacuous};
        std::size_t waiting = by_key_.size();
        for (const auto& [key, members] : by_key_) {
            start(key, members, waiting-- + open_.size());
            if (decision_.verdict == Verdict::violation) return decision_;
        }
        while (!open_.empty() && !meter_.reached({options_.states_max, options_.looks_max})) {
            take_turn(open_.size());
            if (decision_.verdict == Verdict::violation) return decision_;
        }
        decision_.states = meter_.spent.states;
        if (open_.empty()) return decision_;
        decision_.verdict = Verdict::budget_exhausted;
        decision_.key = std::ranges::min_element(open_, {}, &OpenKey::key)->key;
        return decision_;
    }

  private:
    static constexpr int guided_turns = 4; // after that, one search gets the whole budget

    struct OpenKey {
        std::string_view key;
        Search search;
        std::uint64_t quantum; // states for its next turn
        int turns = 0;
    };

    void start(std::string_view key, std::span<const Index> members, std::size_t competitors) {
        Problem problem = make_problem(history_, members);
        Zones zones = test_zones(problem);
        if (zones.linearizable) return;
        if (!zones.conflict.empty()) return report(key, problem, zones.conflict, {});
        if (const auto stale = find_stale_read(problem); !stale.empty())
            return report(key, problem, stale, {});
        // Enough for a search that seldom backtracks, so most keys free their memory at once.
        const std::uint64_t quantum = 2 * members.size() + 4096;
        open_.push_front({key, Search(std::move(problem), std::move(zones), meter_), quantum});
        take_turn(competitors);
    }

    /// The limit for a turn: `quantum` states, but at most an equal share of what is left.
    [[nodiscard]] Work turn_limit(std::uint64_t quantum, std::size_t competitors) const {
        constexpr std::uint64_t looks_per_state = 128;
        const auto share = [&](std::uint64_t max, std::uint64_t spent) {
            return (max - std::min(max, spent)) / competitors;
        };
        return meter_.after(
            {std::min(quantum, share(options_.states_max, meter_.spent.states)),
             std::min(quantum * looks_per_state, share(options_.looks_max, meter_.spent.looks))});
    }

    /// Most stores apply operations in nearly the order of invocation or of completion. A search
    /// that follows the right one ends in about one state per operation, or gets to the violation.
    Verdict try_guides(const OpenKey& open, std::size_t competitors, Index& frontier) {
        const Problem& problem = open.search.problem();
        for (const Guide guide : {Guide::invocation, Guide::completion}) {
            const Work limit = turn_limit(open.quantum, competitors);
            if (meter_.reached(limit)) break;
            Search search(problem, open.search.zones(), meter_, guide);
            if (search.probe(limit)) return Verdict::linearizable;
            const Index reached = search.frontier();
            if (reached != none &&
                (frontier == none || problem.steps[reached].end > problem.steps[frontier].end)) {
                frontier = reached;
            }
        }
        return Verdict::budget_exhausted;
    }

    /// Searches the first open key, and moves it to the back if it stays undecided.
    void take_turn(std::size_t competitors) {
        OpenKey& open = open_.front();
        Verdict verdict = open.search.run(turn_limit(open.quantum, competitors));
        const Problem& problem = open.search.problem();
        std::vector<Index> suspects{open.search.frontier()};
        if (verdict == Verdict::budget_exhausted && open.turns++ < guided_turns)
            verdict = try_guides(open, competitors, suspects.front());
        if (verdict == Verdict::linearizable) return open_.pop_front();
        if (verdict == Verdict::violation) return report(open.key, problem, suspects, {});
        if (suspects.front() != none) {
            // If the search is stuck at a violation, a local proof saves it from backtracking
            // through everything that came before.
            const Work limit = turn_limit(open.quantum / 4, 4 * competitors);
            auto conflict = ConflictFinder(history_, problem, meter_, limit).find(suspects);
            if (!conflict.empty()) return report(open.key, problem, suspects, std::move(conflict));
        }
        open.quantum = std::min<std::uint64_t>(2 * open.quantum, none);
        open_.splice(open_.end(), open_, open_.begin());
    }

    void report(
        std::string_view key, const Problem& problem, std::span<const Index> suspects,
        std::vector<Index> conflict) {
        decision_ = {
            .verdict = Verdict::violation, .key = std::string(key), .states = meter_.spent.states};
        // The explanation has its own budget, so that it can neither change nor hold up a verdict.
        ConflictFinder finder(history_, problem, meter_, meter_.after({4'000'000, 200'000'000}));
        if (conflict.empty()) conflict = finder.find(suspects);
        conflict = finder.shrink(std::move(conflict));
        constexpr std::size_t readable_max = 32;
        decision_.isolated = !conflict.empty() && conflict.size() <= readable_max;
        if (!decision_.isolated) conflict = finder.around(suspects, suspects.size() == 1 ? 3 : 0);
        for (const Index step : conflict)
            decision_.conflict.push_back(problem.steps[step].source);
    }

    const HistoryView& history_;
    const CheckOptions& options_;
    Meter meter_;
    std::map<std::string_view, std::vector<Index>> by_key_{};
    std::size_t answered_ = 0;
    std::list<OpenKey> open_{};
    Decision decision_{};
};

} // namespace
} // namespace detail

std::string_view to_string(Verdict verdict) noexcept {
    constexpr std::array names{"linearizable", "violation", "vacuous", "budget_exhausted"};
    return names[static_cast<std::size_t>(verdict)];
}

HistoryView view_of(std::span<const Operation> operations) {
    const auto at = [operations](std::size_t i) -> OperationView {
        const Operation& operation = operations[i];
        return {
            .kind = operation.kind,
            .answered = operation.answered,
            .succeeded = operation.succeeded,
            .key = operation.key,
            .value = operation.kind == OperationKind::read ? operation.value : operation.argument,
            .expected = operation.expected,
            .begin = operation.begin,
            .end = operation.end};
    };
    return {operations.size(), at};
}

Decision decide(const HistoryView& history, const CheckOptions& options) {
    return detail::Checker(history, options).run();
}

} // namespace promtact::lin
