// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <numeric>

#include <fmt/core.h>

#include "chaos/faults/event_shapes_internal.hpp"
#include "episodes_internal.hpp"
#include "guide_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::uint64_t mutation_stream = 1'000'000; // apart from those of the drawn faults
constexpr std::size_t behaviours_max = 100'000;
constexpr std::uint64_t opening_runs_min = 4;

} // namespace

Guide::Guide(
    const ScenarioFile& file, const std::vector<KindWeight>& kinds, const SearchOptions& options)
    : file_(file), kinds_(kinds), count_(options.faults), feedback_(options.feedback),
      tally_(kinds), targets_(file.plan().scenario, options.faults) {
    const auto differs = [&kinds](const KindWeight& one) { return one.weight != kinds[0].weight; };
    if (options.kinds.empty() || std::ranges::none_of(kinds, differs))
        opening_ = opening_turns(file, kinds);
}

std::vector<SeenEvent> Guide::without_random_names(std::uint64_t run, const Report& report) {
    std::vector<SeenEvent> events = report.events;
    for (const SeenEvent& event : events)
        if (event.kind != EventKind::log) names_.observe(event.shape, run << 16 | event.node);
    for (SeenEvent& event : events)
        if (event.kind != EventKind::log) event.shape = names_.masked(event.shape);
    for (const FaultReport& fault : report.faults) {
        for (const CutChange& change : fault.changes)
            names_.observe(path_shape(change.text), run << 16 | change.node);
    }
    return events;
}

std::set<std::string>
Guide::behaviours_of(const std::vector<SeenEvent>& events, const Report& report) const {
    std::set<std::string> all;
    std::map<std::uint32_t, std::string> last_operation; // by node
    for (const SeenEvent& event : events) {
        const std::string& name = *all.insert(behaviour_of(event)).first;
        if (event.kind == EventKind::log) continue;
        const std::string before = std::exchange(last_operation[event.node], name);
        if (!before.empty()) all.insert(fmt::format("{}, then {}", before, name));
    }
    for (const FaultReport& fault : report.faults) {
        for (const CutChange& change : fault.changes)
            all.insert(names_.masked(path_shape(change.text)));
    }
    return all;
}

void Guide::time_steps(const Report& report) {
    const auto worked = [](const ActionReport& one) { return one.finished && !one.failed; };
    for (std::size_t at = 0; at < report.actions.size(); ++at) {
        const OperatorAction& first = report.actions[at].action;
        const auto call = std::span(report.actions).subspan(at, first.call_size);
        if (call.empty() || !std::ranges::all_of(call, worked)) continue;
        std::vector<std::uint64_t>& steps =
            steps_ns_[first.procedure.empty() ? "stop" : first.procedure];
        steps.resize(call.size(), UINT64_MAX);
        for (std::size_t step = 0; step < call.size(); ++step)
            steps[step] = std::min(steps[step], call[step].end_ns - call[step].begin_ns);
    }
}

std::uint64_t Guide::learn(
    std::uint64_t run, const Proposal& proposal, std::span<const ItemOutcome> outcomes,
    const Report& report) {
    PROMTACT_ASSERT(outcomes.size() == proposal.faults.size());
    const bool was_calm = proposal.strategy == SearchStrategy::calm;
    ++runs_;
    calm_runs_ += was_calm ? 1 : 0;
    (was_calm ? calm_operations_ : other_operations_) +=
        std::reduce(report.completed.begin(), report.completed.end());
    for (const std::size_t index : proposal.tallied) {
        const DrawnFault& one = proposal.faults[index];
        if (!outcomes[index].fired) tally_.missed({one.kind, one.role});
    }
    if (!proposal.target.empty() && !outcomes[proposal.aimed].fired)
        targets_.missed(proposal.target);
    const std::vector<SeenEvent> events = without_random_names(run, report);
    if (feedback_) targets_.learn(run, proposal.faults, outcomes, events, report);
    time_steps(report);
    const std::size_t known = behaviours_.size();
    if (known < behaviours_max) behaviours_.merge(behaviours_of(events, report));
    return behaviours_.size() - known;
}

bool Guide::take(Proposal& proposal, const Turn& turn, std::uint64_t seed) {
    const std::size_t index = proposal.faults.size();
    if (!append_fault(
            file_, kinds_, turn, seed, static_cast<std::uint32_t>(index), proposal.faults))
        return false;
    proposal.tallied.push_back(index);
    tally_.add(turn);
    return true;
}

// Some bugs need maintenance beside a fault, and it hides others, so about half of the runs have
// each. A full disk shows only when a node needs space, as maintenance does.
void Guide::add_maintenance(Proposal& proposal, Dice& dice, std::uint64_t seed) const {
    std::vector<std::size_t> all;
    for (std::size_t kind = 0; kind < kinds_.size(); ++kind) {
        const Procedure* procedure = procedure_of(file_, kinds_[kind].kind);
        if (procedure != nullptr && procedure->repeats) all.push_back(kind);
    }
    std::vector<DrawnFault>& faults = proposal.faults;
    const bool fills = std::ranges::any_of(
        faults, [](const DrawnFault& one) { return text_at(one.fault, "fault") == "full"; });
    for (std::size_t turn = 0; turn < all.size(); ++turn) {
        const std::size_t kind = all[turn];
        const Procedure* procedure = procedure_of(file_, kinds_[kind].kind);
        if (seed % (all.size() + 2) != turn && !dice.one_in(3) && !fills) continue;
        for (const Role role : {Role::leader, Role::follower}) {
            const auto covers = [&](const DrawnFault& one) {
                return one.kind == kind && (one.role == role || procedure->nodes.size() == 1);
            };
            if (std::ranges::any_of(faults, covers)) continue;
            append_fault(
                file_, kinds_, {kind, role}, seed, static_cast<std::uint32_t>(faults.size()),
                faults);
        }
    }
}

// Consecutive seeds take consecutive turns, wherever they begin.
Proposal Guide::open(std::uint64_t seed) {
    if (opening_.empty()) return {.faults = draw_faults(file_, kinds_, count_, seed)};
    Proposal proposal;
    for (std::uint32_t index = 0; index < count_; ++index) {
        const Turn& turn = opening_[(seed % opening_.size() * count_ + index) % opening_.size()];
        if (!take(proposal, turn, seed)) postponed_.push_back(turn);
    }
    return proposal;
}

Proposal Guide::least_tried(Dice& dice, std::uint64_t seed) {
    Proposal proposal{.origin = "the least tried kinds"};
    if (!postponed_.empty()) {
        take(proposal, postponed_.front(), seed);
        postponed_.pop_front();
    }
    for (std::size_t taken = proposal.tallied.size(); taken < count_; ++taken) {
        for (const Turn& turn : tally_.least_tried(dice))
            if (take(proposal, turn, seed)) break;
    }
    return proposal;
}

// Repeats what led to an event, and starts a fault on it.
std::optional<Proposal> Guide::aim(Dice& dice) {
    const std::optional<Targets::Choice> choice = targets_.choose(dice);
    if (!choice) return std::nullopt;
    const Sighting& seen = choice->sighting;
    Proposal child{
        .faults = seen.faults,
        .strategy = SearchStrategy::aimed,
        .origin = fmt::format("run {}, aimed at {}", seen.run, choice->name),
        .target = choice->name,
        .aimed = seen.faults.size(),
        .at_startup = choice->at_startup};
    if (!Episodes(file_, kinds_, dice, child.faults).aim(*choice)) return std::nullopt;
    return child;
}

std::optional<Proposal> Guide::aim_into_action(Dice& dice, std::uint64_t seed) {
    std::vector<std::uint64_t> weights;
    for (const KindWeight& one : kinds_)
        weights.push_back(!steps_ns_.contains(one.kind) ? 0 : one.kind == "stop" ? 1 : one.weight);
    if (std::ranges::max(weights) == 0) return std::nullopt;
    const std::size_t kind = dice.pick(weights);
    const std::string& name = kinds_[kind].kind;
    Proposal child{
        .strategy = SearchStrategy::aimed,
        .origin = "a fault aimed into " + name,
        .target = name,
        .aimed = 1};
    if (!append_fault(file_, kinds_, {kind}, seed, 0, child.faults)) return std::nullopt;
    PROMTACT_ASSERT(child.faults.size() == child.aimed);
    if (!Episodes(file_, kinds_, dice, child.faults).aim_into(0, steps_ns_.at(name)))
        return std::nullopt;
    return child;
}

// A log rotation or a compaction comes only after a long stretch of work, which faults prevent.
std::optional<Proposal> Guide::calm(Dice& dice) {
    tried_calm_ = true;
    Proposal child{.strategy = SearchStrategy::calm, .origin = "a calm start, with one late fault"};
    if (!Episodes(file_, kinds_, dice, child.faults).strike_late()) return std::nullopt;
    return child;
}

// Whether the other runs complete, on average, less than half as many operations as a calm one.
bool Guide::starved() const {
    PROMTACT_ASSERT(calm_runs_ <= runs_);
    return 2 * other_operations_ * calm_runs_ < calm_operations_ * (runs_ - calm_runs_);
}

// Empty if the run is to be drawn.
std::optional<Proposal> Guide::with_feedback(Dice& dice, std::uint64_t seed) {
    if (!feedback_ || behaviours_.empty() || !postponed_.empty()) return std::nullopt;
    if (!tried_calm_) return calm(dice);
    if (proposed_ % 2 == 0) return dice.one_in(starved() ? 2 : 16) ? calm(dice) : std::nullopt;
    const bool into_action =
        !steps_ns_.empty() && dice.one_in(file_.plan().cluster.procedures.empty() ? 16 : 4);
    return into_action ? aim_into_action(dice, seed) : aim(dice);
}

bool Guide::may_aim_within(std::uint64_t runs) const {
    // The opening is followed by a calm run.
    return feedback_ && count_ > 0 && runs > std::max(proposed_, opening_runs_min + 1);
}

Proposal Guide::propose(std::uint64_t seed) {
    if (count_ == 0) return {};
    Dice dice(seed, mutation_stream);
    const bool opens = proposed_ < opening_runs_min || proposed_ * count_ < opening_.size();
    ++proposed_;
    std::optional<Proposal> proposal = opens ? open(seed) : with_feedback(dice, seed);
    if (!proposal || proposal->faults.empty() || !is_survivable(file_, proposal->faults))
        proposal = least_tried(dice, seed);
    if (proposal->strategy != SearchStrategy::aimed) add_maintenance(*proposal, dice, seed);
    return *std::move(proposal);
}

} // namespace promtact::chaos
