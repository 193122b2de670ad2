// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Best-first search for a linearization under an opaque model. README.md explains it.
#include <algorithm>
#include <map>
#include <queue>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.h>
#include <promtact/lin/model.hpp>

#include "dead_ends_internal.hpp"
#include "search_internal.hpp"

namespace promtact::lin::detail {
namespace {

/// Searches one partition. Answered operations are required, and the others optional.
class ModelSearch {
  public:
    ModelSearch(
        ErasedModel& model, std::span<const ModelOperation> history, std::span<const Index> members,
        Meter& meter)
        : model_(model), history_(history), meter_(meter) {
        for (const Index i : members) {
            if (history[i].answered) required_.push_back(i);
            if (!history[i].answered && !history[i].read_only) optional_.push_back(i);
        }
        const auto begin = [history](Index i) { return history[i].begin; };
        std::ranges::stable_sort(required_, {}, begin);
        std::ranges::stable_sort(optional_, {}, begin);
    }

    Verdict run(Work limit) {
        model_.reset();
        for (Index i = 0; i < optional_.size(); ++i) {
            if (meter_.reached(limit)) return Verdict::budget_exhausted;
            twins_.push_back(earlier_twin(i));
        }
        add({});
        while (!open_.empty()) {
            const Move move = open_.top();
            open_.pop();
            if (taken(points_[move.point]) == required_.size()) return Verdict::linearizable;
            if (meter_.reached(limit)) return Verdict::budget_exhausted;
            if (move.optional) {
                take_optional(move.point);
            } else {
                take_required(move.point);
            }
        }
        return Verdict::violation;
    }

    /// Requires: run() found a violation
    [[nodiscard]] ModelDecision explanation() const {
        ModelDecision decision{.verdict = Verdict::violation, .blocked = required_[frontier_]};
        for (Index at = furthest_; points_[at].parent != none; at = points_[at].parent)
            decision.order.push_back(points_[at].operation);
        std::ranges::reverse(decision.order);
        model_.explain(points_[furthest_].state, decision);
        return decision;
    }

  private:
    /// The search backs up over this many required operations before it assumes that one more
    /// optional operation took effect. It changes the time that a search takes, not its verdict.
    static constexpr std::int64_t optional_cost = 16;

    struct List {
        std::size_t first = 0; // in lists_
        Index size = 0;
    };
    /// The end of a legal order. It has taken the required operations below `next`, but `skipped`.
    struct Point {
        Index parent = none;
        Index operation = none; // in the history
        StateId state = 0;
        Index next = 0;
        List skipped{};
        List used{}; // optional operations, ascending
        std::int64_t cost = 0;
    };
    struct Move {
        std::int64_t priority = 0;
        Index point = 0;
        bool optional = false;
        auto operator<=>(const Move&) const = default;
    };

    [[nodiscard]] const ModelOperation& required(Index i) const { return history_[required_[i]]; }
    [[nodiscard]] std::pair<Time, Index> deadline(Index i) const { return {required(i).end, i}; }
    [[nodiscard]] std::span<const Index> items(List list) const {
        return std::span(lists_).subspan(list.first, list.size);
    }
    static Index taken(const Point& point) { return point.next - point.skipped.size; }
    List store(std::span<const Index> list) {
        lists_.insert(lists_.end(), list.begin(), list.end());
        return {lists_.size() - list.size(), static_cast<Index>(list.size())};
    }
    Index earlier_twin(Index i) {
        for (Index other = i; other-- > 0; ++meter_.spent.looks)
            if (model_.same_input(optional_[other], optional_[i])) return other;
        return none;
    }

    /// Collects the required operations that may come next, the most urgent first.
    void find_enabled(const Point& point) {
        const auto skipped = items(point.skipped);
        enabled_.assign(skipped.begin(), skipped.end());
        Time end = never;
        for (const Index i : skipped)
            end = std::min(end, required(i).end);
        for (Index i = point.next; i < required_.size() && required(i).begin <= end; ++i) {
            enabled_.push_back(i);
            end = std::min(end, required(i).end);
        }
        std::ranges::sort(enabled_, {}, [this](Index i) { return deadline(i); });
        meter_.spent.looks += enabled_.size();
    }

    /// Queues the point, unless one with the same state and required operations has used no other
    /// optional operations than this one. That one can do all that this one can.
    void add(const Point& point) {
        Fingerprint print{point.state, ~std::uint64_t{point.state}};
        const auto mix = [&print](std::uint64_t word) {
            print.low = promtact_mix64(promtact_mix64(print.low) + word);
            print.high = promtact_mix64(promtact_mix64(print.high) ^ word);
        };
        mix(point.next);
        for (const Index i : items(point.skipped))
            mix(i);
        const auto used = items(point.used);
        const auto is_used = [&](Shortage one) {
            ++meter_.spent.looks;
            return std::ranges::binary_search(used, one.pool);
        };
        meter_.spent.looks += 1 + point.skipped.size + used.size();
        if (visited_.find(print, is_used)) return;
        shortages_.clear();
        for (const Index i : used)
            shortages_.push_back({.pool = i, .used = 1});
        visited_.add(print, shortages_);
        ++meter_.spent.states;
        open_.push({taken(point) - point.cost, static_cast<Index>(points_.size())});
        points_.push_back(point);
    }

    void note_frontier(Index at) {
        const Index urgent = enabled_.front();
        if (frontier_ == none || deadline(urgent) > deadline(frontier_)) {
            points_[at].cost = 0; // what it assumed was needed to get here
        } else if (urgent != frontier_ || points_[at].used.size >= points_[furthest_].used.size) {
            return;
        }
        frontier_ = urgent;
        furthest_ = at;
    }

    void take_required(Index at) {
        find_enabled(points_[at]);
        note_frontier(at);
        const Point from = points_[at];
        // A read that fits can only lose by waiting.
        for (const Index i : enabled_) {
            if (!required(i).read_only) continue;
            step(from, required_[i]);
            if (after_.size() == 1 && after_[0] == from.state) return add_required(at, i);
        }
        for (auto i = enabled_.rbegin(); i != enabled_.rend(); ++i) {
            step(from, required_[*i]);
            if (!after_.empty()) add_required(at, *i);
        }
        if (from.used.size < optional_.size())
            open_.push({taken(from) - from.cost - optional_cost, at, true});
    }
    void add_required(Index at, Index index) {
        Point point = points_[at];
        const auto skipped = items(point.skipped);
        scratch_.assign(skipped.begin(), skipped.end());
        for (; point.next <= index; ++point.next)
            scratch_.push_back(point.next);
        std::erase(scratch_, index);
        point.skipped = store(scratch_);
        add_each(point, at, required_[index]);
    }

    void take_optional(Index at) {
        const Point from = points_[at];
        find_enabled(from);
        const Time end = required(enabled_.front()).end;
        for (Index i = 0; i < optional_.size() && history_[optional_[i]].begin <= end; ++i) {
            const auto used = items(from.used);
            ++meter_.spent.looks;
            if (std::ranges::binary_search(used, i)) continue;
            // Equal operations are interchangeable, so they are taken in order of invocation.
            if (twins_[i] != none && !std::ranges::binary_search(used, twins_[i])) continue;
            step(from, optional_[i]);
            std::erase(after_, from.state);
            if (after_.empty()) continue;
            scratch_.assign(used.begin(), used.end());
            scratch_.insert(std::ranges::upper_bound(scratch_, i), i);
            Point point = from;
            point.used = store(scratch_);
            point.cost += optional_cost;
            add_each(point, at, optional_[i]);
        }
    }

    void step(const Point& from, Index operation) {
        constexpr std::uint64_t looks_per_step = 16;
        meter_.spent.looks += looks_per_step;
        after_.clear();
        model_.step(from.state, operation, after_);
    }
    void add_each(Point point, Index parent, Index operation) {
        point.parent = parent;
        point.operation = operation;
        for (const StateId state : after_) {
            point.state = state;
            add(point);
        }
    }

    ErasedModel& model_;
    std::span<const ModelOperation> history_;
    Meter& meter_;
    std::vector<Index> required_{}; // both by `begin`
    std::vector<Index> optional_{};
    std::vector<Index> twins_{}; // by optional operation: the previous one with the same input
    std::vector<Point> points_{};
    std::vector<Index> lists_{};
    std::priority_queue<Move> open_{};
    DeadEnds visited_{};
    Index frontier_ = none; // the latest required operation that was the most urgent at some point
    Index furthest_ = 0;    // such a point, with the fewest optional operations
    std::vector<Index> enabled_{};
    std::vector<StateId> after_{};
    std::vector<Index> scratch_{};
    std::vector<Shortage> shortages_{};
};

} // namespace

ModelDecision decide_erased(
    ErasedModel& model, std::span<const ModelOperation> history, const CheckOptions& options) {
    PROMTACT_ASSERT(history.size() < std::size_t{1} << 31);
    std::map<std::uint64_t, std::vector<Index>> partitions;
    std::size_t answered = 0;
    for (Index i = 0; i < history.size(); ++i) {
        PROMTACT_ASSERT(!history[i].answered || history[i].begin <= history[i].end);
        partitions[history[i].partition].push_back(i);
        answered += history[i].answered ? 1 : 0;
    }
    Meter meter(options.give_up);
    const Work share{std::min<std::uint64_t>(options.states_max, none / 2), options.looks_max};
    ModelDecision decision;
    for (const auto& [partition, members] : partitions) {
        ModelSearch search(model, history, members, meter);
        const Verdict verdict = search.run(meter.after(share));
        if (verdict == Verdict::budget_exhausted && decision.verdict == Verdict::linearizable)
            decision = {.verdict = verdict, .partition = partition};
        if (verdict != Verdict::violation) continue;
        ModelDecision found = search.explanation();
        found.partition = partition;
        if (decision.verdict != verdict ||
            history[found.blocked].end < history[decision.blocked].end)
            decision = std::move(found);
    }
    if (decision.verdict == Verdict::linearizable && answered < options.answered_min)
        decision.verdict = Verdict::vacuous;
    decision.states = meter.spent.states;
    return decision;
}

} // namespace promtact::lin::detail
