// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <set>

#include <promtact/base/text.hpp>

#include "shrink_internal.hpp"

namespace promtact::chaos {
namespace {

class ScheduleShrinker {
  public:
    ScheduleShrinker(Schedule failing, std::uint64_t steps, const ShrinkHooks& hooks)
        : best_(std::move(failing)), steps_(steps), hooks_(hooks) {}

    void shrink() {
        try_episodes();
        for (std::size_t size = best_.items.size() / 2; size > 1; size /= 2)
            remove_items(size, 1);
        remove_items(1, 1);
        for (std::size_t index = best_.items.size(); index-- > 0;)
            name_role(index);
        remove_items(1, 2);
        attempt({packed(best_)}, 1);
        for (std::size_t index = 0; index < best_.items.size(); ++index)
            if (halve(index)) halve(index);
    }

  private:
    static std::string key_of(const Schedule& one) {
        return strings::joined(one.to_lines(false)) + strings::joined(one.to_lines(true));
    }

    // An item goes with the one that it waits for.
    [[nodiscard]] Schedule only(const std::function<bool(std::size_t)>& keeps) const {
        Schedule rest{best_.seed};
        std::vector<std::string> gone;
        for (std::size_t index = 0; index < best_.items.size(); ++index) {
            const Item& item = best_.items[index];
            keeps(index) ? rest.items.push_back(item) : gone.push_back(item.timing.name);
        }
        for (std::size_t next = 0; next < gone.size(); ++next) {
            std::erase_if(rest.items, [&](const Item& one) {
                if (gone[next].empty() || one.awaited() != gone[next]) return false;
                gone.push_back(one.timing.name);
                return true;
            });
        }
        return rest;
    }

    // Without the time of the episodes that are gone.
    [[nodiscard]] Schedule packed(Schedule schedule) const {
        std::map<std::uint64_t, std::uint64_t> begins;
        std::uint64_t next = steps_ / 3;
        for (Item& item : schedule.items) {
            if (item.slot_end == 0) continue;
            item.move_to(
                begins.emplace(item.slot_begin, std::min(next, item.slot_begin)).first->second);
            next = item.slot_end;
        }
        return schedule;
    }

    // Each candidate gets that many runs in all to fail, and then 2 to fail again.
    bool attempt(const std::vector<Schedule>& candidates, int runs) {
        std::vector<Schedule> queue;
        std::map<std::string, int> planned = misses_;
        planned[key_of(best_)] = runs;
        for (int round = 0; round < runs; ++round) {
            for (const Schedule& one : candidates)
                if (planned[key_of(one)]++ < runs) queue.push_back(one);
        }
        for (std::span<const Schedule> rest = queue; !rest.empty();) {
            const std::size_t failed = hooks_.first_failing(rest).value_or(rest.size());
            for (const Schedule& one : rest.first(failed))
                ++misses_[key_of(one)];
            if (failed == rest.size()) break;
            if (hooks_.first_failing(std::vector(2, rest[failed]))) {
                hooks_.accepted(best_ = rest[failed]);
                return true;
            }
            misses_[key_of(rest[failed])] += 2;
            rest = rest.subspan(failed + 1);
        }
        return false;
    }

    // Each suspect's episode alone and early. The likeliest may also need the state of its time, or
    // the episode before it.
    void try_episodes() {
        const std::vector<Item>& all = best_.items;
        const auto episodes = [&](std::size_t one, std::size_t other) {
            return only([&](std::size_t index) {
                const std::uint64_t slot = all[index].slot_end;
                if (all[one].slot_end == 0) return index == one || index == other;
                return slot == 0 || slot == all[one].slot_end || slot == all[other].slot_end;
            });
        };
        if (hooks_.suspects.empty()) return;
        std::vector<Schedule> candidates;
        if (all[hooks_.suspects[0]].written) // the file's own faults may be enough
            candidates.push_back(only([&](std::size_t at) { return all[at].slot_end == 0; }));
        for (const std::size_t index : hooks_.suspects)
            if (all[index].every == 0) candidates.push_back(packed(episodes(index, index)));
        const std::size_t top = hooks_.suspects[0];
        const auto first = std::ranges::find(all, all[top].slot_end, &Item::slot_end) - all.begin();
        if (first > 0)
            candidates.push_back(packed(episodes(top, static_cast<std::size_t>(first - 1))));
        candidates.push_back(episodes(top, top));
        candidates.push_back(only(
            [&](std::size_t index) { return std::ranges::count(hooks_.suspects, index) > 0; }));
        attempt(candidates, 1);
    }

    // Delta debugging, from the end, since later faults depend on earlier ones.
    void remove_items(std::size_t size, int runs) {
        for (bool smaller = true; smaller;) {
            std::vector<Schedule> candidates;
            for (std::size_t end = best_.items.size(); end >= size; end -= size) {
                candidates.push_back(
                    only([&](std::size_t index) { return index + size < end || index >= end; }));
            }
            smaller = attempt(candidates, runs);
        }
    }

    // An item that followed another stands alone only if that one can go.
    void name_role(std::size_t index) {
        if (index >= best_.items.size() ||
            !hooks_.observed.contains(best_.items[index].timing.name))
            return;
        const Item& item = best_.items[index];
        ScheduleShrinker other(best_, steps_, hooks_);
        (other.best_.items[index] = hooks_.observed.at(item.timing.name)).move_to(item.slot_begin);
        attempt(
            {other.only([&](std::size_t at) {
                return item.awaited().empty() || best_.items[at].timing.name != item.awaited();
            })},
            1);
    }

    // A shorter fault is not worth a less reliable failure, so it must fail 3 times in a row.
    bool halve(std::size_t index) {
        constexpr std::uint64_t ms = 1'000'000;
        Schedule shorter = best_;
        Item& item = shorter.items[index];
        const std::uint64_t start = item.fault.start.value();
        const std::uint64_t window =
            std::max(
                item.written ? std::min(item.fault.end.value(), steps_) : item.fault.end.value(),
                start) -
            start;
        if (item.form == ItemForm::stop || (item.written && item.timing.length_ns == 0)) {
            if (item.fault.kind == FaultKind::restart ||
                window < std::max<std::uint64_t>(steps_ / 10, 2))
                return false;
            item.fault.end = Step(start + window / 2);
        } else {
            if (item.written || item.timing.length_ns < 1000 * ms) return false;
            item.timing.length_ns = item.timing.length_ns / (2 * ms) * ms;
        }
        for (Item& other : shorter.items) {
            if (!other.awaited().empty() && other.awaited() == item.timing.name &&
                other.timing.on->kind == EventKind::begin)
                other.timing.on->delay_ns /= 2; // so that it still comes during this one
        }
        for (int run = 0; run < 3; ++run)
            if (!hooks_.first_failing({&shorter, 1})) return false;
        hooks_.accepted(best_ = shorter);
        return true;
    }

    Schedule best_;
    std::uint64_t steps_;
    const ShrinkHooks& hooks_;
    std::map<std::string, int> misses_{}; // by candidate
};

} // namespace

void shrink_schedule(Schedule failing, std::uint64_t steps, const ShrinkHooks& hooks) {
    ScheduleShrinker(std::move(failing), steps, hooks).shrink();
}

} // namespace promtact::chaos
