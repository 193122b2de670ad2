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
        retry_if_unreliable();
        remove_items(1, 1);
        for (std::size_t index = best_.items.size(); index-- > 0;)
            name_role(index);
        restore_variation();
        remove_items(1, 2);
        attempt({packed(best_)}, 1);
        for (std::size_t index = 0; index < best_.items.size(); ++index)
            if (halve(index)) halve(index);
    }

  private:
    static std::string key_of(const Schedule& one) {
        return strings::joined(one.to_lines(false)) + strings::joined(one.to_lines(true)) +
               std::to_string(one.steps_max) +
               strings::joined(one.variation.to_texts(), "", [](const auto& entry) {
                   return entry.first + entry.second;
               });
    }

    // An item goes with the one that it waits for.
    [[nodiscard]] Schedule only(const std::function<bool(std::size_t)>& keeps) const {
        Schedule rest{
            .seed = best_.seed, .steps_max = best_.steps_max, .variation = best_.variation};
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

    // Each candidate gets that many runs in all to fail. A long schedule has failed only once
    // itself, so one failure replaces it, and spare jobs repeat the candidates. A short one gives
    // way only to a candidate that fails again in 2 more runs.
    bool attempt(const std::vector<Schedule>& candidates, std::size_t runs) {
        constexpr std::size_t short_items_max = 3;
        const bool is_long = best_.items.size() > short_items_max;
        if (is_long && !candidates.empty()) runs = std::max(runs, hooks_.jobs / candidates.size());
        for (auto queue = untried(candidates, runs); !queue.empty();
             queue = untried(candidates, runs)) {
            const CandidateResults results = hooks_.first_failing(queue);
            for (const std::size_t index : results.passed)
                ++misses_[key_of(queue[index])];
            if (!results.failed) break;
            const Schedule& failed = queue[*results.failed];
            if (is_long || hooks_.first_failing(std::vector(2, failed)).failed) {
                hooks_.accepted(best_ = failed);
                return true;
            }
            misses_[key_of(failed)] += 2;
        }
        return false;
    }

    [[nodiscard]] std::vector<Schedule>
    untried(const std::vector<Schedule>& candidates, std::size_t runs) const {
        std::vector<Schedule> queue;
        std::map<std::string, std::size_t> planned = misses_;
        planned[key_of(best_)] = runs;
        for (std::size_t round = 0; round < runs; ++round) {
            for (const Schedule& one : candidates)
                if (planned[key_of(one)]++ < runs) queue.push_back(one);
        }
        return queue;
    }

    [[nodiscard]] bool is_suspect(std::size_t index) const {
        return std::ranges::count(hooks_.suspects, index) > 0;
    }

    // The suspects in the episodes of these items, and those that belong to no episode.
    [[nodiscard]] Schedule episodes_of(std::span<const std::size_t> chosen) const {
        Schedule rest = only([&](std::size_t index) {
            const std::uint64_t slot = best_.items[index].slot_end;
            return is_suspect(index) && std::ranges::any_of(chosen, [&](std::size_t one) {
                       const std::uint64_t own = best_.items[one].slot_end;
                       return index == one || (own != 0 && (slot == 0 || slot == own));
                   });
        });
        rest.steps_max = hooks_.cut_step.value_or(rest.steps_max);
        return rest;
    }

    // A suspect of each episode, the likeliest first.
    [[nodiscard]] std::vector<std::size_t> suspect_episodes() const {
        std::vector<std::size_t> firsts;
        std::set<std::uint64_t> slots;
        for (const std::size_t index : hooks_.suspects) {
            const Item& item = best_.items[index];
            if (item.every == 0 && (item.slot_end == 0 || slots.insert(item.slot_end).second))
                firsts.push_back(index);
        }
        return firsts;
    }

    // If not even all episodes together fail again, one of them won a race, and needs more tries.
    [[nodiscard]] std::vector<Schedule> races_of(std::span<const std::size_t> firsts) const {
        std::vector<Schedule> races;
        for (std::size_t at = 0; at < firsts.size(); ++at) {
            if (auto race = hooks_.recurring(packed(episodes_of(firsts.subspan(at, 1)))))
                races.push_back(*std::move(race));
        }
        return races;
    }

    // The last episodes alone and early, and then each other one. The likeliest may also need the
    // state of its time.
    void try_episodes() {
        const std::vector<std::size_t> firsts = suspect_episodes();
        if (firsts.empty()) return;
        const std::span<const std::size_t> all = firsts;
        std::vector<Schedule> candidates;
        for (std::size_t count = 1; count <= std::min<std::size_t>(all.size(), 3); ++count)
            candidates.push_back(packed(episodes_of(all.first(count))));
        const auto race = all.size() > 1 ? hooks_.recurring(candidates[0]) : std::nullopt;
        if (race) candidates.insert(candidates.begin() + 1, *race);
        if (best_.items[all[0]].written) { // the file's own faults may be enough
            candidates.push_back(
                only([&](std::size_t at) { return best_.items[at].slot_end == 0; }));
        }
        for (std::size_t at = 1; at < all.size(); ++at)
            candidates.push_back(packed(episodes_of(all.subspan(at, 1))));
        candidates.push_back(episodes_of(all.first(1)));
        candidates.push_back(episodes_of(hooks_.suspects));
        // A schedule that is its own first candidate gets no run here, so nothing suggests a race.
        const bool alone = key_of(candidates[0]) == key_of(best_);
        const bool smaller = attempt(candidates, 1) || (!alone && attempt(races_of(all), 1));
        // Even if none fails, the first run has shown that what follows the evidence is not needed.
        if (!smaller && hooks_.cut_step) best_ = candidates.back();
        if (race && key_of(best_) == key_of(*race))
            attempt({candidates[0]}, 1); // if it was overtaken
    }

    // Otherwise most candidates of a race would pass by chance, and so would the saved file.
    void retry_if_unreliable() {
        const std::optional<Schedule> race = hooks_.recurring(best_);
        if (race && !hooks_.always_fails(best_, 2) &&
            hooks_.first_failing(std::vector(2, *race)).failed)
            hooks_.accepted(best_ = *race);
    }

    // Delta debugging, from the end, since later faults depend on earlier ones.
    void remove_items(std::size_t size, std::size_t runs) {
        for (bool smaller = true; smaller;) {
            std::vector<Schedule> candidates;
            for (std::size_t end = best_.items.size(); end >= size; end -= size) {
                candidates.push_back(
                    only([&](std::size_t index) { return index + size < end || index >= end; }));
                if (size > 1) candidates.back() = packed(candidates.back());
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
        Item& named = other.best_.items[index] = hooks_.observed.at(item.timing.name);
        named.move_to(item.slot_begin);
        named.slot_end = item.slot_end;
        named.timing.times = item.timing.times;
        named.timing.every_ns = item.timing.every_ns;
        attempt(
            {other.only([&](std::size_t at) {
                return item.awaited().empty() || best_.items[at].timing.name != item.awaited();
            })},
            1);
    }

    // As with a shorter fault, smaller values must fail 3 times in a row.
    void restore_variation() {
        for (const auto& [name, value] : best_.variation.to_texts()) {
            Schedule plainer = best_;
            plainer.variation = best_.variation.without(name);
            if (!attempt({plainer}, 2)) hooks_.needed(name);
        }
        for (Schedule smaller = best_;; hooks_.accepted(best_ = smaller)) {
            smaller.variation = best_.variation.with_smaller_values();
            if (smaller.variation.value_bytes() == 0 || !hooks_.always_fails(smaller, 3)) return;
        }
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
        if (!hooks_.always_fails(shorter, 3)) return false;
        hooks_.accepted(best_ = shorter);
        return true;
    }

    Schedule best_;
    std::uint64_t steps_;
    const ShrinkHooks& hooks_;
    std::map<std::string, std::size_t> misses_{}; // by candidate
};

} // namespace

void shrink_schedule(Schedule failing, std::uint64_t steps, const ShrinkHooks& hooks) {
    ScheduleShrinker(std::move(failing), steps, hooks).shrink();
}

} // namespace promtact::chaos
