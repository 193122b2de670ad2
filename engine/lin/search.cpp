// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <tuple>

#include <promtact/base/choice.h>

#include "search_internal.hpp"

namespace promtact::lin::detail {

Search::Search(Problem problem, Zones zones, Meter& meter, Guide guide)
    : problem_(std::move(problem)), zones_(std::move(zones)), meter_(meter), guide_(guide),
      links_(problem_.steps.size() + 1), taken_(problem_.steps.size(), false) {
    Index last = sentinel();
    for (Index i = 0; i <= sentinel(); ++i) {
        if (i < sentinel() && !step(i).required) {
            pooled_.push_back(i);
            continue;
        }
        links_[last].next = i;
        links_[i].previous = std::exchange(last, i);
    }
    if (!zones_.block_of.empty()) build_value_lists();
    if (guide_ == Guide::completion && problem_.has_appends) {
        for (Index i = links_[sentinel()].next; i != sentinel(); i = links_[i].next)
            by_end_.push_back(i);
        std::ranges::stable_sort(by_end_, {}, [this](Index i) { return step(i).end; });
    }
    if (!pooled_.empty()) build_pools();
    path_.reserve(problem_.steps.size() + 1);
    path_.push_back({.value = problem_.initial});
}

void Search::build_value_lists() {
    needers_ = makers_ = ValueLists(sentinel(), problem_.values.size());
    std::vector<std::pair<Time, Index>> by_end;
    for (Index i = 0; i < sentinel(); ++i) {
        if (!step(i).required) continue;
        if (step(i).makes != none) makers_.append(step(i).makes, i);
        if (step(i).needs() != none) by_end.emplace_back(step(i).end, i);
    }
    std::sort(by_end.begin(), by_end.end());
    for (const auto& [end, index] : by_end)
        needers_.append(step(index).needs(), index);
}

void Search::build_pools() {
    const auto effect = [this](Index i) {
        return std::tuple(step(i).action, step(i).tests, step(i).makes, step(i).end);
    };
    std::sort(pooled_.begin(), pooled_.end(), [&](Index a, Index b) {
        return effect(a) == effect(b) ? a < b : effect(a) < effect(b);
    });
    for (Index i = 0; i < pooled_.size(); ++i) {
        if (i == 0 || effect(pooled_[i]) != effect(pooled_[i - 1])) pools_.push_back({.first = i});
        ++pools_.back().size;
    }
    std::sort(pools_.begin(), pools_.end(), [this](const Pool& a, const Pool& b) {
        return pooled_[a.first] < pooled_[b.first];
    });
    if (problem_.has_appends) return;
    first_writer_.assign(problem_.values.size(), none);
    // Swaps end up first in each list. A write fits any state, so it is better saved for later.
    for (const Action action : {Action::write, Action::swap}) {
        for (Index i = 0; i < pools_.size(); ++i) {
            const Step& first = step(pooled_[pools_[i].first]);
            if (first.action == action)
                pools_[i].next_writer = std::exchange(first_writer_[first.makes], i);
        }
    }
}

Verdict Search::run(Work limit) {
    while (!path_.empty()) {
        if (links_[sentinel()].next == sentinel()) return Verdict::linearizable;
        if (meter_.reached(limit)) return Verdict::budget_exhausted;
        if (!advance()) pop();
    }
    return Verdict::violation;
}

bool Search::probe(Work limit) {
    constexpr std::uint64_t patience = 128; // states without a deeper path
    std::size_t deepest = 0;
    std::uint64_t jumps = 0; // since the path was last deeper than ever
    std::uint64_t jump_at = 0;
    patient_ = true;
    while (!path_.empty() && !meter_.reached(limit)) {
        if (links_[sentinel()].next == sentinel()) return true;
        if (path_.size() > deepest) {
            deepest = path_.size();
            jumps = 0;
            patient_ = true;
            jump_at = meter_.spent.states + patience;
        } else if (meter_.spent.states > jump_at) {
            const std::uint64_t reach = 16 + 8 * std::min<std::uint64_t>(++jumps, 32);
            const std::uint64_t back = 1 + promtact_mix64(meter_.spent.states) % reach;
            while (path_.size() > 1 && path_.size() + back > deepest)
                pop();
            jump_at = meter_.spent.states + patience + back;
            patient_ = !patient_;
        }
        if (!advance()) pop();
    }
    return false;
}

/// Visits the required steps that real-time order allows next.
template <class Visit>
void Search::for_enabled(const Level& level, Visit visit) {
    const Time deadline = step(level.urgent).end;
    const Index end = sentinel();
    for (Index i = links_[end].next; i != end && step(i).begin <= deadline; i = links_[i].next) {
        ++meter_.spent.looks;
        visit(i);
    }
}

/// The value after the step, or none if the step does not fit.
Value Search::apply(const Step& next, Value before) {
    switch (next.action) {
    case Action::read:
        return before == next.tests ? before : none;
    case Action::mismatch:
        return before != next.tests ? before : none;
    case Action::write:
        return next.makes;
    case Action::swap:
        return before == next.tests ? next.makes : none;
    case Action::append:
        meter_.spent.looks += 16; // it works on strings
        return problem_.values.append(before, next.makes);
    }
    return none;
}

Fingerprint Search::fingerprint(const Level& level) const {
    return {
        promtact_mix64(taken_hash_.low + level.value),
        promtact_mix64(taken_hash_.high + level.clock)};
}

/// Takes the next untried move from the last state of the path. False if there is none.
bool Search::advance() {
    Level& level = path_.back();
    if (level.stage == Stage::fresh) {
        level.stage = Stage::closed;
        if (const Index observer = survey(level); observer != none) {
            push(observer, none, level.value);
            return true;
        }
        if (is_known_dead_end(level) || strands_a_read(level)) return false;
        find_stranded(level);
        level.stage = Stage::required;
        if (guide_ != Guide::deadline && problem_.has_appends) level.aim = find_aim(level);
        if (guide_ != Guide::deadline && !pools_.empty() && !loses_value(level, none)) {
            level.stage = Stage::leading;
            level.cursor = 0;
        }
    }
    if (level.stage == Stage::leading) {
        // If the guide's order is legal, only a timed-out step can explain a leader that does
        // not fit.
        if (problem_.has_appends ? take_towards_aim(level) : take_wanted(level, true)) return true;
        level.stage = Stage::required;
        level.cursor = none;
    }
    if (level.stage == Stage::required) {
        if (take_required(level)) return true;
        if (pools_.empty() || loses_value(level, none)) return false;
        level.stage = any_change_may_help(level) ? Stage::any_optional : Stage::wanted;
        level.cursor = 0;
    }
    if (level.stage == Stage::wanted) return take_wanted(level, false);
    return level.stage == Stage::any_optional && take_any_optional(level);
}

/// Returns an enabled step that fits and changes nothing: taking it at once loses no
/// linearization. If there is none, sets `urgent`.
Index Search::survey(Level& level) {
    Time deadline = never;
    const Index end = sentinel();
    for (Index i = links_[end].next; i != end && step(i).begin <= deadline; i = links_[i].next) {
        ++meter_.spent.looks;
        const Step& next = step(i);
        // Advancing the clock is a change too, because optional steps may expire.
        const bool inert = next.makes == none && (!problem_.relaxed || next.begin <= level.clock);
        if (inert && apply(next, level.value) != none) return i;
        if (next.end > deadline) continue;
        deadline = next.end;
        level.urgent = i;
    }
    if (frontier_ == none || deadline > step(frontier_).end) frontier_ = level.urgent;
    return none;
}

bool Search::is_known_dead_end(const Level& level) {
    const auto found = dead_ends_.find(fingerprint(level), [this](const Shortage& shortage) {
        ++meter_.spent.looks;
        return pools_[shortage.pool].used >= shortage.used;
    });
    if (found) shortages_.insert(shortages_.end(), found->begin(), found->end());
    return found.has_value();
}

/// Whether appends cannot produce the result of the next read, neither from the current value nor
/// from one that can still be written in time.
bool Search::strands_a_read(const Level& level) {
    if (!problem_.has_appends) return false;
    constexpr int lookahead = 256; // steps; keeps a history without reads linear
    const Index end = sentinel();
    Index read = links_[end].next;
    for (int n = 0; read != end && step(read).needs() == none; read = links_[read].next) {
        ++meter_.spent.looks;
        if (++n == lookahead) return false;
    }
    if (read == end || problem_.values.is_prefix(level.value, step(read).tests)) return false;
    const Time deadline = step(read).end;
    const auto restarts = [&](const Step& other) {
        ++meter_.spent.looks;
        return (other.action == Action::write || other.action == Action::swap) &&
               other.begin <= deadline && other.end >= level.clock &&
               problem_.values.is_prefix(other.makes, step(read).tests);
    };
    for (Index i = links_[end].next; i != end && step(i).begin <= deadline; i = links_[i].next)
        if (restarts(step(i))) return false;
    for (const Pool& pool : pools_)
        if (restarts(step(pooled_[pool.first]))) return false;
    if (deadline > step(frontier_).end) frontier_ = read;
    return true;
}

/// Finds the steps that need the current value and end before any remaining step can make it.
void Search::find_stranded(Level& level) {
    const Index first = needers_.empty() ? none : needers_.first(level.value);
    if (first == none) return;
    const Index maker = makers_.first(level.value);
    Time returns = maker == none ? never : step(maker).begin;
    if (maker != none && returns <= step(first).end) return;
    const std::size_t mark = shortages_.size();
    for (Index pool = first_writer_.empty() ? none : first_writer_[level.value]; pool != none;
         pool = pools_[pool].next_writer) {
        ++meter_.spent.looks;
        const Pool& from = pools_[pool];
        if (from.used < from.size) {
            const Time begin = step(pooled_[from.first + from.used]).begin;
            if (begin <= step(first).end) return shortages_.resize(mark);
            returns = std::min(returns, begin);
        }
        if (from.used > 0) shortages_.push_back({pool, from.used});
    }
    const Index second = needers_.after(first);
    level.stranded = first;
    level.strands_several = second != none && (returns == never || step(second).end < returns);
}

/// Whether the update `next`, or any optional one if that is none, would strand a step.
bool Search::loses_value(const Level& level, Index next) const {
    if (level.stranded == none || (next != none && step(next).makes == level.value)) return false;
    return level.strands_several || level.stranded != next;
}

/// The remaining step that comes first in the guide's order.
Index Search::leader(const Level& level) const {
    return guide_ == Guide::invocation ? links_[sentinel()].next : level.urgent;
}

/// The value that the next step in the guide's order needs, if only appends come before it.
Value Search::find_aim(const Level& level) {
    constexpr int lookahead = 256;
    auto at = std::ranges::lower_bound(
        by_end_, step(level.urgent).end, {}, [this](Index i) { return step(i).end; });
    Index next = leader(level);
    for (int n = 0; n < lookahead && next != sentinel(); ++n) {
        ++meter_.spent.looks;
        if (!taken_[next] && step(next).needs() != none) return step(next).needs();
        if (!taken_[next] && step(next).action == Action::write) break;
        if (guide_ == Guide::invocation) {
            next = links_[next].next;
        } else {
            next = at == by_end_.end() ? sentinel() : *at++;
        }
    }
    return none;
}

bool Search::approaches_aim(const Level& level, const Step& next) {
    const Value after = apply(next, level.value);
    return after != none && problem_.values.is_prefix(after, level.aim);
}

/// Whether the leader can be taken now without giving up the aim.
bool Search::leader_fits(const Level& level) {
    const Step& next = step(leader(level));
    if (level.aim != none && next.action == Action::append) return approaches_aim(level, next);
    return apply(next, level.value) != none;
}

/// If the leader does not fit, tries the optional steps that approach the aim: appends first.
bool Search::take_towards_aim(Level& level) {
    if (level.aim == none || leader_fits(level)) return false;
    while (level.cursor < 2 * pools_.size()) {
        const bool appends = level.cursor < pools_.size();
        const auto pool = static_cast<Index>(level.cursor++ % pools_.size());
        const Step& first = step(pooled_[pools_[pool].first]);
        ++meter_.spent.looks;
        if (first.begin > step(level.urgent).end || appends != (first.action == Action::append))
            continue;
        if (approaches_aim(level, first) && take_from_pool(level, pool)) return true;
    }
    return false;
}

/// False if the step is the head of a block that another remaining block must precede.
bool Search::may_start_block(const Level& level, Index head) const {
    if (zones_.block_of.empty() || zones_.block_of[head] == none) return true;
    for (Index i = level.first_block; i < zones_.blocks.size(); ++i) {
        const Block& other = zones_.blocks[i];
        if (other.head != head && !taken_[other.head])
            return other.first_end >= zones_.blocks[zones_.block_of[head]].last_begin;
    }
    return true;
}

/// Lower ranks are tried first: in the guide's order, but steps that help the leader come before
/// the others.
Search::Rank Search::rank(const Level& level, Index index) {
    constexpr Time postponed = Time{1} << 62U;
    const Step& next = step(index);
    const bool is_head = !zones_.block_of.empty() && zones_.block_of[index] != none;
    Time due = guide_ == Guide::invocation ? next.begin : next.end;
    if (is_head && guide_ == Guide::deadline) due = zones_.blocks[zones_.block_of[index]].first_end;
    const Value after = apply(next, level.value);
    bool promising =
        next.action == Action::append ? after != unobserved : after == step(leader(level)).needs();
    if (patient_ && next.action != Action::append) promising = true;
    if (level.aim != none) promising = approaches_aim(level, next);
    if (guide_ != Guide::deadline && index == leader(level) && leader_fits(level))
        return {1, index};
    return {std::min(due, postponed) + (promising ? 0 : postponed), index};
}

bool Search::take_required(Level& level) {
    const Rank tried = level.cursor == none ? Rank{0, 0} : rank(level, level.cursor);
    Rank best{never, none};
    for_enabled(level, [&](Index i) {
        const Step& next = step(i);
        // An optional step that is overwritten at once might as well be left out.
        if (level.pool != none && next.action == Action::write) return;
        if (apply(next, level.value) == none || loses_value(level, i)) return;
        const Rank candidate = rank(level, i);
        if (tried < candidate && candidate < best && may_start_block(level, i)) best = candidate;
    });
    if (best.second == none) return false;
    level.cursor = best.second;
    push(best.second, none, apply(step(best.second), level.value));
    return true;
}

/// Whether an optional step can be useful without leading to a value that an enabled step needs.
bool Search::any_change_may_help(const Level& level) {
    bool helps = problem_.has_appends || problem_.relaxed;
    for_enabled(level, [&](Index i) { helps |= step(i).action == Action::mismatch; });
    return helps;
}

/// Tries the optional steps that lead to a value which an enabled step needs, nearest first.
bool Search::take_wanted(Level& level, bool leader_only) {
    wanted_.clear();
    const auto want = [&](Value value) {
        if (value == none || value == level.value || first_writer_[value] == none) return;
        meter_.spent.looks += wanted_.size() / 4;
        if (std::find(wanted_.begin(), wanted_.end(), value) == wanted_.end())
            wanted_.push_back(value);
    };
    want(step(leader(level)).needs());
    if (!leader_only) for_enabled(level, [&](Index i) { want(step(i).needs()); });
    Index position = 0;
    for (std::size_t i = 0; i < wanted_.size(); ++i) {
        for (Index pool = first_writer_[wanted_[i]]; pool != none;
             pool = pools_[pool].next_writer) {
            ++meter_.spent.looks;
            const Step& first = step(pooled_[pools_[pool].first]);
            if (first.begin > step(level.urgent).end) continue;
            want(first.needs());
            if (++position <= level.cursor) continue;
            level.cursor = position;
            if (take_from_pool(level, pool)) return true;
        }
    }
    return false;
}

bool Search::take_any_optional(Level& level) {
    while (level.cursor < pools_.size()) {
        const Index pool = level.cursor++;
        if (step(pooled_[pools_[pool].first]).begin > step(level.urgent).end) break;
        if (take_from_pool(level, pool)) return true;
    }
    return false;
}

bool Search::take_from_pool(const Level& level, Index pool) {
    ++meter_.spent.looks;
    const Pool& from = pools_[pool];
    const Step& first = step(pooled_[from.first]);
    if (first.end < level.clock || (level.pool != none && first.action == Action::write))
        return false;
    const Value after = apply(first, level.value);
    if (after == none || (after == unobserved && !problem_.has_mismatches)) return false;
    // A run of optional steps gains nothing by returning to a value.
    for (auto earlier = path_.rbegin();; ++earlier) {
        if (earlier->value == after) return false;
        if (earlier->pool == none) break;
    }
    const Index next = from.used < from.size ? pooled_[from.first + from.used] : none;
    if (next == none || step(next).begin > step(level.urgent).end) {
        shortages_.push_back({pool, from.used});
        return false;
    }
    push(next, pool, after);
    return true;
}

/// Removes a required step from the remaining ones, or undoes the latest removal.
void Search::set_taken(Index index, bool taken) {
    set_removed(links_, index, taken);
    needers_.set_removed(index, taken);
    makers_.set_removed(index, taken);
    taken_[index] = taken;
    const std::uint64_t bits = std::uint64_t{index} + 1;
    taken_hash_.low ^= promtact_mix64(bits);
    taken_hash_.high ^= promtact_mix64(bits | std::uint64_t{1} << 63U);
}

void Search::push(Index index, Index pool, Value after) {
    ++meter_.spent.states;
    if (pool == none) {
        set_taken(index, true);
    } else {
        ++pools_[pool].used;
    }
    Index block = path_.back().first_block;
    while (block < zones_.blocks.size() && taken_[zones_.blocks[block].head])
        ++block;
    path_.push_back(
        {.clock = problem_.relaxed ? std::max(path_.back().clock, step(index).begin) : 0,
         .step = index,
         .pool = pool,
         .value = after,
         .first_block = block,
         .shortages = static_cast<Index>(shortages_.size())});
}

/// Leaves a dead end. Its shortages stay on the stack and so become those of its parent.
void Search::pop() {
    const Level level = path_.back();
    path_.pop_back();
    if (path_.empty()) return;

    const auto own = shortages_.begin() + level.shortages;
    meter_.spent.looks += shortages_.size() - level.shortages;
    if (level.pool != none) {
        // Not remembered: after an optional step, the moves tried depend on the path.
        --pools_[level.pool].used;
        for (auto one = own; one != shortages_.end(); ++one)
            if (one->pool == level.pool) --one->used;
        const auto always = [](const Shortage& one) { return one.used == 0; };
        shortages_.erase(std::remove_if(own, shortages_.end(), always), shortages_.end());
        return;
    }
    if (level.stage != Stage::closed) {
        // Keep the strictest condition of each pool.
        std::sort(own, shortages_.end(), [](const Shortage& a, const Shortage& b) {
            return std::pair(a.pool, b.used) < std::pair(b.pool, a.used);
        });
        const auto same = [](const Shortage& a, const Shortage& b) { return a.pool == b.pool; };
        shortages_.erase(std::unique(own, shortages_.end(), same), shortages_.end());
        const auto conditions = std::span(shortages_).subspan(level.shortages);
        dead_ends_.add(fingerprint(level), conditions);
        meter_.spent.states += conditions.size() / 4; // they take as much memory
    }
    set_taken(level.step, false);
}

} // namespace promtact::lin::detail
