// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <tuple>
#include <utility>

#include <promtact/base/text/format.hpp>

#include "moments_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::size_t moments_max = 10'000;
constexpr std::size_t preludes_max = 8;

// The procedure that was running. A server may finish its work after it has answered.
const ActionReport* call_at(std::uint64_t time_ns, const Report& report) {
    const auto found = std::ranges::find_if(report.actions, [&](const ActionReport& one) {
        return one.started && !one.action.procedure.empty() && one.begin_ns <= time_ns &&
               time_ns <= one.end_ns + 50'000'000;
    });
    return found == report.actions.end() ? nullptr : &*found;
}

// An event needs no fault if it came before the first, or more often than there were faults.
std::optional<std::uint64_t> period_of(
    const std::vector<std::uint64_t>& times, std::uint64_t calm_ns, std::uint64_t faults,
    std::uint64_t run_ns) {
    const auto early = std::ranges::lower_bound(times, calm_ns) - times.begin();
    const auto settled = std::ranges::lower_bound(times, run_ns / 8) - times.begin();
    if (early <= settled && times.size() < faults + 4) return std::nullopt;
    std::vector<std::uint64_t> gaps(times.size());
    std::adjacent_difference(times.begin(), times.end(), gaps.begin());
    std::ranges::sort(gaps);
    return gaps[(gaps.size() - 1) / 2];
}

} // namespace

Observations::Observations(
    const Plan& plan, const std::vector<Kind>& kinds, const std::vector<Position>& positions)
    : plan_(plan), kinds_(kinds), positions_(positions) {
    for (std::size_t at = 0; at < positions.size(); ++at) {
        const Position& position = positions[at];
        const Readiness ready = *settings_of(plan.cluster, position.nodes[0].value()).ready;
        if (ready.port != 0) ports[position.group].insert(ready.port);
        moment("", std::nullopt).positions[at].period_ns = 0;
        const auto occasion = [&](EventKind event) -> Occasion& {
            return moment(std::string(to_string(event)), Trigger{event}).positions[at];
        };
        occasion(EventKind::sync).period_ns = occasion(EventKind::write).period_ns = 0;
        const bool ranked = position.rank <= Rank::follower && position.nodes.size() > 1;
        const std::size_t leader = position.rank == Rank::follower ? at - 1 : at;
        for (std::size_t kind = 0; kind < kinds.size(); ++kind) {
            const Kind& one = kinds[kind];
            // While the clients are idle, after a start, after an election, and during a catch-up.
            if (one.effect == Effect::quiet)
                occasion(EventKind::begin).preludes.push_back({{kind, at, first_long_level}});
            if (one.effect == Effect::kill && position.rank != Rank::all)
                occasion(EventKind::ready).preludes.push_back({{kind, at, 0}, true});
            if (!ranked || !one.takes_node_out() || one.is_instant()) continue;
            if (position.led)
                occasion(EventKind::leader).preludes.push_back({{kind, leader, first_long_level}});
            occasion(EventKind::end)
                .preludes.push_back({{kind, leader + 1, first_long_level + 1}, true});
        }
    }
}

Moment& Observations::moment(const std::string& key, std::optional<Trigger> on) {
    return moments.try_emplace(key, Moment{.id = moments.size(), .on = std::move(on)})
        .first->second;
}

void Observations::note_steps(const Report& report) {
    const auto worked = [](const ActionReport& one) { return one.finished && !one.failed; };
    for (std::size_t at = 0; at < report.actions.size(); ++at) {
        const OperatorAction& first = report.actions[at].action;
        const auto call = std::span(report.actions).subspan(at, first.call_size);
        if (call.empty() || first.procedure.empty() || !std::ranges::all_of(call, worked)) continue;
        std::vector<std::uint64_t>& steps = steps_ns[first.procedure];
        steps.resize(call.size(), UINT64_MAX);
        for (std::size_t step = 0; step < call.size(); ++step)
            steps[step] = std::min(steps[step], call[step].end_ns - call[step].begin_ns);
    }
}

// What did not lead to the event is forgotten, until a run shows it again.
void Observations::note_misses(
    const std::vector<Item>& items, std::span<const ItemOutcome> outcomes) {
    for (std::size_t index = 0; index < items.size(); ++index) {
        const Item& item = items[index];
        if (item.target.empty() || !item.choice || outcomes[index].occurrences > 0) continue;
        Occasion& occasion = moments.at(item.target).positions[item.choice->position];
        const Item& first = *std::ranges::find(items, item.slot_end, &Item::slot_end);
        if (&first == &item) occasion.period_ns.reset();
        std::erase_if(
            occasion.preludes, [&](const Prelude& one) { return one.fault == first.choice; });
    }
}

// The running procedure. Otherwise, of the episode of the last fault, the one that took the event's
// node out for longest, or any node.
std::optional<Prelude> Observations::prelude_of(
    const SeenEvent& event, const std::vector<Item>& items, std::span<const ItemOutcome> outcomes,
    const Report& report) const {
    if (const ActionReport* call = call_at(event.time_ns, report)) {
        const auto item = std::ranges::find(items, call->action.procedure, &Item::procedure);
        if (item == items.end()) return std::nullopt;
        return Prelude{
            {item->choice->kind,
             position_at(positions_, report, call->action.node, call->begin_ns)}};
    }
    std::optional<Prelude> best;
    std::tuple<std::uint64_t, bool, bool, bool, std::size_t> best_rank;
    for (std::size_t index = 0; index < items.size(); ++index) {
        const ItemOutcome& one = outcomes[index];
        if (!items[index].choice || items[index].every > 0 || !one.fired ||
            one.begin_ns > event.time_ns)
            continue;
        const FaultChoice& choice = *items[index].choice;
        const Kind& kind = kinds_[choice.kind];
        const bool own = std::ranges::count(one.nodes, NodeId(event.node)) > 0;
        const std::tuple rank(
            items[index].slot_end, kind.is_sharp(), own, own && kind.ends_process(), choice.level);
        if (best && rank < best_rank) continue;
        best_rank = rank;
        const std::uint32_t node = own ? event.node : one.nodes.at(0).value();
        best = Prelude{
            {choice.kind, position_at(positions_, report, node, one.begin_ns), choice.level,
             choice.variant},
            one.end_ns <= event.time_ns};
    }
    return best;
}

std::uint64_t Observations::learn(
    const std::vector<Item>& items, std::span<const ItemOutcome> outcomes, const Report& report,
    std::uint64_t value_bytes) {
    PROMTACT_ASSERT(items.size() == outcomes.size());
    note_steps(report);
    if (report.load_end_ns) note_misses(items, outcomes);
    for (const auto& [node, used] : report.ports) {
        ports[positions_[position_at(positions_, report, node, 0)].group].insert_range(used);
    }
    std::uint64_t calm_ns = UINT64_MAX;
    std::uint64_t faults = 0;
    for (std::size_t index = 0; index < items.size(); ++index) {
        if (items[index].every > 0 || outcomes[index].occurrences == 0) continue;
        calm_ns = std::min(calm_ns, outcomes[index].begin_ns);
        faults += outcomes[index].occurrences;
    }
    std::uint64_t confirmed = 0;
    std::map<std::tuple<std::string, std::size_t, std::uint32_t>, std::vector<std::uint64_t>> times;
    std::map<std::string, std::map<std::uint32_t, std::uint64_t>> listed;
    for (const SeenEvent& event : report.events) {
        const std::string name = format_text("{} `{}`", to_string(event.kind), event.shape);
        if (moments.size() >= moments_max && !moments.contains(name)) continue;
        Moment& one = moment(name, Trigger{event.kind, event.shape});
        one.name = name;
        if (!listed[name].contains(event.node) && ++one.sightings == 2) ++confirmed;
        one.in_bursts = event.count >= 2 * ++listed[name][event.node];
        traced = traced || event.kind == EventKind::fsync || report.tracing.only_observed;
        const std::size_t position = position_at(positions_, report, event.node, event.time_ns);
        if (call_at(event.time_ns, report) == nullptr)
            times[{name, position, event.node}].push_back(event.time_ns);
        const std::optional<Prelude> prelude = prelude_of(event, items, outcomes, report);
        if (!prelude) continue;
        one.at_startup =
            one.at_startup && prelude->ended && kinds_[prelude->fault.kind].ends_process();
        std::vector<Prelude>& preludes = one.positions[position].preludes;
        std::erase(preludes, *prelude);
        if (preludes.size() == preludes_max) preludes.erase(preludes.begin());
        preludes.push_back(*prelude);
    }
    for (const auto& [key, all] : times) {
        const auto period =
            period_of(all, calm_ns, faults, plan_.scenario.steps * plan_.scenario.tick_ns);
        if (!period) continue;
        Moment& one = moments.at(std::get<0>(key));
        Occasion& occasion = one.positions[std::get<1>(key)];
        occasion.value_bytes =
            occasion.period_ns ? std::min(occasion.value_bytes, value_bytes) : value_bytes;
        occasion.period_ns = period;
        one.at_startup = false;
    }
    return confirmed;
}

// What a node does only when it starts is no sign that it has been given enough work.
void Observations::add_files_to(SearchReport& report) const {
    std::set<std::string> rotated;
    for (const auto& [key, one] : moments) {
        if (one.name.empty() || one.at_startup) continue;
        const std::string& shape = one.on->match;
        if (shape.contains("tmp") || shape.contains("temp")) continue;
        const EventKind kind = one.on->kind;
        if (kind == EventKind::unlink) {
            report.removed.push_back(shape);
        } else if (
            (kind == EventKind::create || kind == EventKind::rename) && shape.contains('*')) {
            rotated.insert(shape);
        } else if (kind == EventKind::rename) {
            report.replaced.push_back(shape);
        }
    }
    report.rotated.assign(rotated.begin(), rotated.end());
}

} // namespace promtact::chaos
