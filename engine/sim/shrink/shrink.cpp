// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.hpp>
#include <promtact/engine/fates.hpp>
#include <promtact/sim/shrink.hpp>

#include "case_edits_internal.hpp"
#include "idle_gaps_internal.hpp"
#include "liveness_premise_internal.hpp"
#include "minimise_internal.hpp"
#include "numbers_internal.hpp"
#include "request_plan_internal.hpp"
#include "run/link_order_internal.hpp"
#include "shrink_once_internal.hpp"
#include "shrink_workload_internal.hpp"

namespace promtact::sim {
namespace {

class Shrinker {
  public:
    Shrinker(
        const Protocol& protocol, const Case& failing, const ShrinkOptions& options, bool by_index)
        : protocol_(protocol), options_(options), by_index_(by_index), share_(by_index ? 100 : 50) {
        engine::FateRecorder fates;
        const RunReport first = run_case(protocol, failing, {.editor = &fates});
        ++runs_;
        wanted_ = outcome_of(first);
        PROMTACT_ASSERT(
            wanted_.verdict == engine::Verdict::fail || wanted_.verdict == engine::Verdict::stuck ||
            wanted_.verdict == engine::Verdict::error);
        premise_ = LivenessPremise::of(protocol, failing, first);
        commands_ = first.commands;
        restarts_ = first.restarts;
        before_ = size_of(failing);
        before_.fates = fates.book().size();
        best_ = failing;
        if (best_.fates) best_.fates = fates.take(); // without those after the end of the run
        accept(first);
    }

    ShrinkReport run() {
        if (premise_) {
            shrink_disturbances();
        } else {
            shrink_everything();
        }
        ShrinkReport report{
            .small = record(protocol_, best_),
            .before = before_,
            .runs = runs_,
            .finished = !ended_};
        report.after = size_of(report.small.run);
        return report;
    }

  private:
    /// Removes no single request, and makes no fault or fate worse.
    void shrink_disturbances() {
        shrink_stalled_workload();
        make_fates_explicit();
        CaseSize size;
        do {
            size = size_of(best_);
            shrink_faults();
            move_faults_earlier();
            shrink_fates();
            shrink_pairs_of_fates();
            shorten_windows();
            shrink_stalled_workload();
        } while ((size_of(best_) != size || cut_idle_steps()) && !exhausted());
    }
    void shrink_everything() {
        shrink_steps();
        if (!plan_requests()) shrink_workload();
        make_fates_explicit();
        make_restarts_explicit();
        CaseSize size;
        bool settled = false; // one round more, in the other order of fates
        bool softened = false;
        do {
            size = size_of(best_);
            shrink_faults();
            move_faults_earlier();
            shrink_steps();
            shrink_operations();
            shrink_workload();
            shrink_commands();
            shrink_numbered(restarts_, &Case::without_restarts);
            shrink_nodes();
            tighten();
            shrink_fates();
            shrink_pairs_of_fates();
            softened = soften_fates();
            join_losses();
            shorten_windows();
        } while ((softened || size_of(best_) != size || !std::exchange(settled, true) ||
                  cut_idle_steps()) &&
                 !exhausted());
    }
    [[nodiscard]] bool exhausted() {
        ended_ =
            ended_ || runs_ >= options_.runs_max || (options_.give_up && options_.give_up(share_));
        return ended_;
    }
    [[nodiscard]] CaseSize size_of(const Case& run) const {
        return {
            .faults = run.scenario.faults.size(),
            .commands = numbers(commands_, run.without_commands).size(),
            .restarts = numbers(restarts_, run.without_restarts).size(),
            .nodes = run.scenario.nodes,
            .steps = run.scenario.steps,
            .fates = run.fates ? run.fates->size() : 0};
    }
    /// The case that was run is the best one.
    void accept(const RunReport& report) {
        commands_ = report.commands;
        restarts_ = report.restarts;
        text_ = report.text;
        conflict_step_ = report.clients.history.step.value();
        // Unlike other failures, a stall does not end the run.
        const bool stuck = report.verdict == engine::Verdict::stuck && report.stop;
        end_after(std::max(stuck ? report.stop->place.step : report.end.step, Step(1)));
        if (options_.progress) {
            options_.progress(
                {.smallest = best_, .before = before_, .now = size_of(best_), .runs = runs_});
        }
    }
    /// What begins after the end did not happen, and a file with it would be refused. But a
    /// protocol may look at the plan, as who is owed progress once faults have ended: then all of
    /// it stays.
    void end_after(Step last) {
        const auto later = [last](const auto& planned) { return planned.start > last; };
        Scenario& now = best_.scenario;
        if (std::none_of(now.faults.begin(), now.faults.end(), later) &&
            std::none_of(now.operations.begin(), now.operations.end(), later)) {
            now.steps = last.value();
            return;
        }
        Case ended = truncated(best_, last);
        ++runs_;
        if (same_failure(outcome_of(run_case(protocol_, ended)), wanted_)) best_ = std::move(ended);
    }
    /// Whether the case fails as wanted; then it is the best one.
    bool try_case(Case candidate, bool same_text = false) {
        return try_planned(std::move(candidate), requests_, same_text);
    }
    /// requests: if given, they replace those of the candidate
    bool
    try_planned(Case candidate, std::optional<PlannedRequests> requests, bool same_text = false) {
        if (exhausted()) return false;
        ++runs_;
        if (!protocol_.problems(candidate).empty()) return false;
        const RunReport report =
            requests ? run_planned(protocol_, candidate, *requests)
                     : run_case(protocol_, candidate, {.until_kept = bound_of(wanted_)});
        if (!same_failure(outcome_of(report), wanted_)) return false;
        if (same_text && report.text != text_) return false;
        if (commands_max_ &&
            numbers(report.commands, candidate.without_commands).size() > *commands_max_)
            return false;
        if (premise_ &&
            (!is_light_enough(candidate, report) || !premise_->holds(candidate, report)))
            return false;
        best_ = std::move(candidate);
        requests_ = std::move(requests);
        accept(report);
        if (requests_) {
            const Step last(best_.scenario.steps);
            std::erase_if(*requests_, [last](const auto& one) { return one.step > last; });
        }
        return true;
    }

    /// Undisturbed clients send more requests, which must not outweigh what was removed.
    [[nodiscard]] bool is_light_enough(const Case& candidate, const RunReport& report) const {
        CaseSize size = size_of(candidate);
        size.commands = numbers(report.commands, candidate.without_commands).size();
        return size.weight() <= before_.weight();
    }

    template <class Item, class Fails>
    void smaller(std::vector<Item> items, Fails fails) {
        static_cast<void>(minimise(std::move(items), fails, [this] { return exhausted(); }));
    }

    /// A prefix of a linearizable history is linearizable. But a protocol's own final check may
    /// fail only because the run was cut short, so its message has to stay the same too.
    bool try_prefix(const Case& run, std::uint64_t steps) {
        const std::uint64_t before = best_.scenario.steps;
        const bool shorter = steps > 0 && steps < before;
        if (!shorter || !try_case(truncated(run, Step(steps)), conflict_step_ == 0)) return false;
        // Only a run tells which of the fates that are named by index come after its end.
        if (2 * steps <= before && best_.fates && best_.scenario.key == DecisionKey::index)
            best_ = with_fates(protocol_, best_);
        return true;
    }
    /// A check after the last step does not end the run where it went wrong: bisect for that step.
    void shrink_steps() {
        static_cast<void>(try_prefix(best_, conflict_step_));
        if (!try_prefix(best_, best_.scenario.steps - 1)) return;
        for (std::uint64_t passes = 0; passes + 1 < best_.scenario.steps && !exhausted();) {
            const std::uint64_t middle = passes + (best_.scenario.steps - passes) / 2;
            if (!try_prefix(best_, middle)) passes = middle;
        }
    }
    /// Shortens the wait for each fault by moving it and all later ones towards the start.
    void move_faults_earlier() {
        if (requests_) return; // they would stay behind
        for (std::size_t i = 0; i < best_.scenario.faults.size(); ++i) {
            if (orders_links(best_.scenario.faults[i])) continue;
            // Whether it still fails is close to random, so scan upwards instead of bisecting.
            const Step start = best_.scenario.faults[i].start;
            for (std::uint64_t to = 1; to < start.value(); to += 1 + to / 4)
                if (try_earlier(start, start.value() - to)) break;
        }
    }
    bool try_earlier(Step from, std::uint64_t by) {
        if (by >= best_.scenario.steps) return false;
        Case candidate = best_;
        for (Fault& fault : candidate.scenario.faults) {
            if (fault.start < from || orders_links(fault)) continue;
            fault.start = Step(fault.start.value() - by);
            if (fault.end != end_of_run) fault.end = Step(fault.end.value() - by);
        }
        // The failure need not move as far as the faults do.
        return try_case(truncated(candidate, Step(best_.scenario.steps - (by + 1) / 2)));
    }

    /// Moves faults, fates and commands earlier together, which none of them can do alone.
    bool cut_idle_steps() {
        constexpr std::uint64_t cut_min = 10;
        constexpr std::size_t gaps_max = 4;
        if (by_index_ || !best_.fates || exhausted()) return false;
        ++runs_;
        const Case all =
            best_.scenario.key == DecisionKey::index ? with_fates_by_time(protocol_, best_) : best_;
        std::vector<IdleGap> gaps = idle_gaps(protocol_, all, cut_min);
        // Disturbances that come closer together could be too much for a correct protocol as well.
        if (premise_) std::erase_if(gaps, [](const IdleGap& gap) { return gap.first > 1; });
        gaps.resize(std::min(gaps.size(), gaps_max));
        commands_max_ = size_of(best_).commands;
        const bool cut = std::ranges::any_of(gaps, [&](const IdleGap& gap) {
            // Timers make only some shifts work, so the first 64 are all tried.
            for (std::uint64_t left = 0; gap.first + left + cut_min <= gap.next && !exhausted();
                 left += left < 64 ? 1 : left / 8) {
                if (try_without_gap(all, gap, gap.first + left)) return true;
            }
            return false;
        });
        commands_max_.reset();
        return cut;
    }

    bool try_without_gap(const Case& all, const IdleGap& gap, std::uint64_t to) {
        std::optional<PlannedRequests> requests = requests_;
        for (std::size_t i = 0; requests && i < requests->size(); ++i)
            (*requests)[i].step = Step(step_without_gap((*requests)[i].step.value(), gap, to));
        return try_planned(without_gap(all, gap, to), std::move(requests));
    }
    /// With planned requests, any stretch can be cut out, along with the fates in it.
    void tighten() {
        if (!requests_ || !best_.fates || best_.scenario.key == DecisionKey::index) return;
        for (std::uint64_t length = best_.scenario.steps * 3 / 4; length > 0;
             length = length * 2 / 3) {
            for (std::uint64_t first = 1; first + length < best_.scenario.steps && !exhausted();) {
                if (!try_without_gap(best_, {first, first + length}, first))
                    first += std::max<std::uint64_t>(length / 2, 4);
            }
        }
    }

    /// From here on the requests keep their steps; see request_plan_internal.hpp.
    bool plan_requests() {
        constexpr std::size_t commands_min = 30; // fewer are easily removed as they are
        const bool many = size_of(best_).commands >= commands_min;
        if (by_index_ || wanted_.verdict != engine::Verdict::fail || exhausted() ||
            (!many && best_.skipped_turns.empty()))
            return false;
        ++runs_;
        const std::optional<PlannedRequests> requests = requests_of(protocol_, best_);
        if (!requests || !try_planned(best_, requests)) return false;
        // A fault covers whatever messages are left, unlike the fates that it becomes next.
        shrink_faults();
        shrink_commands();
        shrink_steps();
        return true;
    }

    /// From here on fates say what chance and faults of links said.
    void make_fates_explicit() {
        if (exhausted()) return;
        const Case recorded =
            by_index_ ? with_fates_by_index(protocol_, best_) : with_fates(protocol_, best_);
        if (!try_case(recorded)) return;
        Case bare = recorded;
        bare.scenario.drop = Ppm{};
        bare.scenario.max_delay = {};
        bare.scenario.duplicate = Ppm{};
        keep_faults(bare, [](const Fault& fault) {
            return !engine::is_link_fault(fault.kind) || orders_links(fault);
        });
        static_cast<void>(try_case(bare));
    }
    /// Restarts become faults, so that they stay what they are when nodes leave. restartEvery acts
    /// at the end of its step, a fault at the beginning of the next.
    void make_restarts_explicit() {
        Case candidate = best_;
        Scenario& scenario = candidate.scenario;
        const std::uint64_t every = std::exchange(scenario.restart_every, Ticks{}).value;
        if (every == 0) return;
        for (const std::uint64_t number : numbers(restarts_, candidate.without_restarts)) {
            const Step start(number * every + 1);
            const NodeId node(static_cast<std::uint32_t>(number % scenario.nodes) + 1);
            add_fault(
                candidate,
                {.kind = FaultKind::restart, .start = start, .end = start + 1, .a = {node}});
        }
        candidate.without_restarts.clear();
        ++scenario.steps;
        static_cast<void>(try_case(candidate));
    }
    void shrink_faults() {
        const Case all = best_;
        std::vector<std::size_t> indices;
        for (std::size_t i = 0; i < all.scenario.faults.size(); ++i)
            if (!orders_links(all.scenario.faults[i])) indices.push_back(i);
        smaller(indices, [&](const std::vector<std::size_t>& kept) {
            Case candidate = all;
            std::size_t next = 0;
            keep_faults(candidate, [&](const Fault& fault) {
                return std::ranges::count(kept, next++) > 0 || orders_links(fault);
            });
            return try_case(candidate);
        });
    }
    void shrink_workload() {
        while (best_.scenario.workload && !requests_) {
            const auto smaller = smaller_workloads(*best_.scenario.workload, best_.scenario.steps);
            const auto fails = [this](const Workload& workload) {
                Case candidate = best_;
                candidate.scenario.workload = workload;
                return try_case(candidate);
            };
            if (!std::any_of(smaller.begin(), smaller.end(), fails)) return;
        }
    }
    void shrink_stalled_workload() {
        if (!premise_->allows_other_workloads() || exhausted()) return;
        const auto stalls_sooner = [this](const Workload& workload) {
            Case candidate = best_;
            candidate.scenario.workload = workload;
            // Fewer clients take longer to get there.
            candidate.scenario.steps = std::min(before_.steps, 2 * best_.scenario.steps);
            if (exhausted() || !protocol_.problems(candidate).empty()) return false;
            ++runs_;
            const RunReport report =
                run_case(protocol_, candidate, {.until_kept = bound_of(wanted_)});
            if (!same_failure(outcome_of(report), wanted_)) return false;
            commands_max_ = std::max<std::size_t>(size_of(best_).commands, 1) - 1;
            return try_case(truncated(candidate, report.stop->place.step));
        };
        static_cast<void>(try_case(best_)); // counts the requests up to the stall
        while (std::ranges::any_of(
            workloads_for_stall(*best_.scenario.workload, best_.scenario.steps), stalls_sooner)) {
        }
        commands_max_.reset();
    }
    void shrink_operations() {
        for (std::size_t i = best_.scenario.operations.size(); i > 0; --i) {
            if (i > best_.scenario.operations.size()) continue;
            Case candidate = best_;
            auto& all = candidate.scenario.operations;
            all.erase(all.begin() + static_cast<std::ptrdiff_t>(i - 1));
            static_cast<void>(try_case(candidate));
        }
    }
    void shrink_commands() {
        if (requests_) {
            return smaller(
                *requests_, [this](const auto& kept) { return try_planned(best_, kept); });
        }
        shrink_numbered(commands_, &Case::without_commands);
    }

    void shrink_numbered(std::uint64_t count, std::set<std::uint64_t> Case::* without) {
        const Case all = best_;
        smaller(numbers(count, all.*without), [&](const std::vector<std::uint64_t>& kept) {
            Case candidate = all;
            candidate.*without = all_but(count, kept);
            return try_case(candidate);
        });
    }
    void shrink_fates() {
        if (!best_.fates) return;
        const Case all = best_;
        std::vector<std::pair<engine::FateKey, engine::Fate>> fates(
            all.fates->begin(), all.fates->end());
        // In the order of links, then of time: what belongs together lies together once this way,
        // once that.
        by_time_ = !by_time_;
        if (by_time_)
            std::ranges::stable_sort(fates, {}, [](const auto& one) { return one.first.position; });
        smaller(fates, [&](const std::vector<std::pair<engine::FateKey, engine::Fate>>& kept) {
            Case candidate = all;
            candidate.fates = engine::FateBook(kept.begin(), kept.end());
            return try_case(candidate);
        });
    }
    /// Two that only make up for each other: none of them can be left out alone.
    void shrink_pairs_of_fates() {
        constexpr std::size_t fates_max = 12;
        if (!best_.fates || best_.fates->size() > fates_max) return;
        std::vector<engine::FateKey> keys;
        for (const auto& [key, fate] : *best_.fates)
            keys.push_back(key);
        for (std::size_t a = 0; a < keys.size(); ++a) {
            for (std::size_t b = a + 1; b < keys.size(); ++b) {
                Case candidate = best_;
                if (candidate.fates->erase(keys[a]) + candidate.fates->erase(keys[b]) == 2)
                    static_cast<void>(try_case(candidate));
            }
        }
    }
    /// "Node 1 is cut off for a while" is easier to follow than which of its messages were lost.
    void join_losses() {
        const auto fails = [this](const Fault& cut) { return try_case(with_cut(best_, cut)); };
        while (!exhausted() && std::ranges::any_of(cuts_for_losses(best_), fails)) {
        }
    }
    /// A fate becomes a simpler one: a message that is late is lost instead, or less late. Then
    /// others may have nothing left to do.
    bool soften_fates() {
        if (!best_.fates) return false;
        bool softened = false;
        const engine::FateBook fates = *best_.fates;
        for (const auto& [key, fate] : fates) {
            if (exhausted()) break;
            if (fate.is_lost() || fate.delay == 0) continue;
            const engine::Fate lost{.lost = {engine::Cause::editor}};
            if (try_fate(key, lost)) {
                softened = true;
                continue;
            }
            for (std::uint64_t delay = fate.delay / 2; delay > 0; delay /= 2) {
                engine::Fate sooner = fate;
                sooner.delay = delay;
                if (!try_fate(key, sooner)) break;
                softened = true;
            }
        }
        return softened;
    }
    bool try_fate(const engine::FateKey& key, const engine::Fate& fate) {
        Case candidate = best_;
        const auto at = candidate.fates->find(key);
        if (at == candidate.fates->end()) return false;
        at->second = fate;
        return try_case(candidate);
    }
    /// One node leaves after the other, with whatever faults and fates name it.
    void shrink_nodes() {
        for (std::uint32_t id = best_.scenario.nodes; id > 0 && best_.scenario.nodes > 1; --id) {
            std::optional<PlannedRequests> requests = requests_;
            if (requests) {
                std::erase_if(*requests, [id](const auto& one) { return one.node == NodeId(id); });
                for (PlannedRequest& one : *requests)
                    if (one.node > NodeId(id)) one.node = NodeId(one.node.value() - 1);
            }
            static_cast<void>(try_planned(without_node(best_, NodeId(id)), std::move(requests)));
        }
    }
    /// Windows end with the run, then half as late, begin half as early.
    void shorten_windows() {
        for (std::size_t i = 0; i < best_.scenario.faults.size(); ++i) {
            while (halve(i, true)) {
            }
            while (halve(i, false)) {
            }
        }
    }
    bool halve(std::size_t index, bool end) {
        Case candidate = best_;
        if (index >= candidate.scenario.faults.size()) return false;
        Fault& fault = candidate.scenario.faults[index];
        const Step last = std::min(fault.end, Step(candidate.scenario.steps + 1));
        const std::uint64_t length = last > fault.start ? last - fault.start : 0;
        if (length < 2 || fault.kind == FaultKind::restart || orders_links(fault)) return false;
        if (end) {
            fault.end = fault.start + length / 2;
        } else {
            fault.start = fault.start + length / 2;
            fault.end = last;
        }
        return try_case(candidate);
    }

    const Protocol& protocol_;
    const ShrinkOptions& options_;
    bool by_index_;
    unsigned share_; // of all that may be spent, in percent, after which this ends
    bool by_time_ = true;
    Outcome wanted_{};
    std::optional<LivenessPremise> premise_{};
    Case best_{};
    std::optional<PlannedRequests> requests_{}; // those of the best case, once they are planned
    std::string text_{};                        // of the best case's failure
    std::uint64_t conflict_step_ = 0;           // where its history breaks; 0 if it does not
    CaseSize before_{};
    std::uint64_t commands_ = 0;                // in the best case, left out ones too
    std::optional<std::size_t> commands_max_{}; // that a candidate may give
    std::uint64_t restarts_ = 0;
    std::uint64_t runs_ = 0;
    bool ended_ = false; // before it was as small as can be
};

} // namespace

bool same_failure(const Outcome& a, const Outcome& b) {
    if (a.verdict != b.verdict || a.property != b.property || a.key != b.key) return false;
    return !a.property.empty() || a.text == b.text;
}

std::string bound_of(const Outcome& outcome) {
    return outcome.verdict == engine::Verdict::stuck ? outcome.property : std::string();
}

ShrinkReport shrink_once(
    const Protocol& protocol, const Case& failing, const ShrinkOptions& options, bool by_index) {
    return Shrinker(protocol, failing, options, by_index).run();
}

ShrinkReport shrink(const Protocol& protocol, const Case& failing, const ShrinkOptions& options) {
    ShrinkOptions half = options;
    half.runs_max = (options.runs_max + 1) / 2;
    ShrinkReport a = shrink_once(protocol, failing, half, false);
    const auto is_over = [&options] { return options.give_up && options.give_up(100); };
    if (is_over()) return a;
    // Where one way was short, a long one leads nowhere.
    if (a.finished) half.runs_max = std::min(half.runs_max, 2 * a.runs + 1000);
    // Planned requests have come too far to start again.
    const bool goes_on = !a.finished && !a.small.run.skipped_turns.empty();
    if (goes_on) {
        ShrinkOptions rest = half;
        if (options.give_up) rest.give_up = [&options](unsigned) { return options.give_up(100); };
        ShrinkReport more = shrink_once(protocol, a.small.run, rest, false);
        more.before = a.before;
        more.runs += a.runs;
        return more;
    }
    ShrinkReport b = shrink_once(protocol, failing, half, true);
    ShrinkReport& smaller = is_smaller(b.after, a.after) ? b : a;
    smaller.runs = a.runs + b.runs;
    if (&smaller == &a || is_over()) return std::move(smaller);
    const Case named = with_fates_by_time(protocol, smaller.small.run);
    if (!same_failure(outcome_of(run_case(protocol, named)), a.small.outcome))
        return std::move(smaller);
    ShrinkOptions rest = options;
    rest.runs_max = options.runs_max - std::min(options.runs_max, smaller.runs);
    ShrinkReport c = shrink_once(protocol, named, rest, false);
    if (!is_smaller(c.after, smaller.after)) return std::move(smaller);
    c.before = smaller.before;
    c.runs += smaller.runs;
    return c;
}

} // namespace promtact::sim
