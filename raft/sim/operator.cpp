// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "operator.hpp"

#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.hpp>

#include "oracles/impossible.hpp"

namespace promtact::raft_sim {
namespace {

using raft::ConfigurationChange;
using raft::StepKind;
using raft::Transition;
using sim::Tried;

/// The choices of an operator, apart from those of clients.
constexpr std::uint64_t operator_stream = std::uint64_t{1} << 40;
constexpr std::uint64_t draws_max = 8; // of one operation

} // namespace

const std::vector<std::string>& operator_words() {
    static const std::vector<std::string> words{
        "transfer", "change",   "add",      "learner", "remove", "replace", "replace_explicit",
        "leave",    "campaign", "snapshot", "forge",   "tear",   "corrupt", "interrupt"};
    return words;
}

/// Of those that take themselves for it the one in the highest term.
Member* Operator::leader() const {
    Member* best = nullptr;
    for (const NodeId id : cluster_.nodes()) {
        Member& member = cluster_.at(id);
        if (!up_(id) || member.core().role() != raft::Role::leader) continue;
        if (best == nullptr || member.core().term() > best->core().term()) best = &member;
    }
    return best;
}

std::uint64_t Operator::draw(
    const Operation& operation, std::uint64_t times, std::uint64_t what,
    std::uint64_t bound) const {
    PROMTACT_ASSERT(what < draws_max);
    const ChoiceStream stream(seed_, Purpose::workload, operator_stream + operation.start.value());
    return stream.below({times * draws_max + what}, bound);
}

Tried Operator::carry_out(const Operation& operation, std::uint64_t times) {
    const std::string& word = operation.word;
    if (word == "transfer") return transfer(operation, times);
    if (word == "change") return drawn_change(operation, times);
    if (word == "add") return steps(operation, times, StepKind::add_voter);
    if (word == "learner") return steps(operation, times, StepKind::add_learner);
    if (word == "remove") return steps(operation, times, StepKind::remove);
    if (word == "replace") return replace(operation, Transition::joint_implicit);
    if (word == "replace_explicit") return replace(operation, Transition::joint_explicit);
    if (word == "leave") return change({});
    if (word == "forge") return forge(operation, times);
    if (word == "tear" || word == "corrupt" || word == "interrupt")
        return spoil_start(operation, times);
    PROMTACT_ASSERT(word == "campaign" || word == "snapshot");
    Tried tried = Tried::not_now;
    for (const NodeId id : whom(operation, times, cluster_.nodes())) {
        if (!up_(id)) continue;
        tried = Tried::taken;
        if (word == "snapshot") {
            cluster_.at(id).snapshot();
            continue;
        }
        cluster_.ghost().on_campaign(id.value());
        cluster_.at(id).campaign();
    }
    return tried;
}

/// Corruption of half of the voters or more is refused: no protocol survives it, and the shrinker
/// must not turn a real failure into that one.
Tried Operator::spoil_start(const Operation& operation, std::uint64_t times) {
    const bool minority =
        2 * cluster_.settings().corrupted.size() < cluster_.ghost().configuration().voters.size();
    if (operation.word == "corrupt" && (operation.nodes.empty() || !minority))
        return Tried::refused;
    if (operation.word == (cluster_.settings().wal ? "tear" : "interrupt")) return Tried::refused;
    for (const NodeId id : whom(operation, times, cluster_.nodes())) {
        StartFaults& faults = cluster_.at(id).next_start();
        const std::uint64_t bits = draw(operation, times, 1, 1U << 31) + id.value();
        if (operation.word == "tear") faults.tear = true;
        if (operation.word == "corrupt") faults.corrupt = bits;
        if (operation.word == "interrupt") faults.interrupt = bits >> 4;
    }
    return Tried::taken;
}

/// Those the operation names, else one that is drawn of `all`. Requires: one or the other is there
std::vector<NodeId>
Operator::whom(const Operation& operation, std::uint64_t times, std::span<const NodeId> all) const {
    if (!operation.nodes.empty()) return operation.nodes;
    PROMTACT_ASSERT(!all.empty());
    return {all[static_cast<std::size_t>(draw(operation, times, 0, all.size()))]};
}

Tried Operator::transfer(const Operation& operation, std::uint64_t times) {
    Member* from = leader();
    if (from == nullptr) return Tried::not_now;
    raft::NodeId to = operation.nodes.empty() ? raft::no_node : operation.nodes.front().value();
    if (to == raft::no_node) {
        std::vector<raft::NodeId> others = from->core().configuration().voters;
        std::erase(others, from->core().id());
        if (others.empty()) return Tried::not_now;
        to = others[static_cast<std::size_t>(draw(operation, times, 0, others.size()))];
    }
    if (to == from->core().id()) return Tried::taken; // it is there
    const bool accepted = from->transfer(to) == raft::TransferStatus::accepted;
    return accepted ? Tried::taken : Tried::not_now;
}

/// What a little later may do is tried again.
Tried Operator::change(const ConfigurationChange& change) {
    using raft::ProposeStatus;
    Member* at = leader();
    if (at == nullptr) return Tried::not_now;
    const raft::Configuration before = at->core().configuration();
    PROMTACT_ASSERT(!before.voters.empty());
    switch (at->change(change).status) {
    case ProposeStatus::accepted:
        cluster_.ghost().on_change(at->core(), before, change);
        return Tried::taken;
    case ProposeStatus::not_ready:
    case ProposeStatus::change_in_progress:
    case ProposeStatus::transferring:
    case ProposeStatus::learner_not_ready:
    case ProposeStatus::would_lose_quorum:
        return Tried::not_now;
    default:
        return Tried::refused;
    }
}

/// Without nodes: one that is no voter becomes one; whatever else is done to the leader itself.
Tried Operator::steps(const Operation& operation, std::uint64_t times, StepKind kind) {
    Member* at = leader();
    if (at == nullptr) return Tried::not_now;
    std::vector<NodeId> all{NodeId(static_cast<std::uint32_t>(at->core().id()))};
    if (kind == StepKind::add_voter) {
        all.assign(cluster_.nodes().begin(), cluster_.nodes().end());
        std::erase_if(
            all, [&](NodeId id) { return at->core().configuration().is_voter(id.value()); });
        if (all.empty() && operation.nodes.empty()) return Tried::not_now;
    }
    ConfigurationChange wanted;
    for (const NodeId id : whom(operation, times, all))
        wanted.steps.push_back({kind, id.value()});
    return change(wanted);
}

/// The nodes become the voters, whoever is one now.
Tried Operator::replace(const Operation& operation, Transition transition) {
    Member* at = leader();
    if (at == nullptr) return Tried::not_now;
    ConfigurationChange wanted{.transition = transition};
    for (const NodeId id : operation.nodes)
        wanted.steps.push_back({StepKind::add_voter, id.value()});
    for (const raft::NodeId id : at->core().configuration().voters) {
        if (!std::ranges::contains(operation.nodes, id, &NodeId::value))
            wanted.steps.push_back({StepKind::remove, id});
    }
    return change(wanted);
}

/// Who is outside comes in, who learns is promoted, a voter is demoted or leaves, or two at once
/// change places. At least Settings::voters_min voters stay.
Tried Operator::drawn_change(const Operation& operation, std::uint64_t times) {
    Member* at = leader();
    if (at == nullptr) return Tried::not_now;
    const raft::Configuration& now = at->core().configuration();
    if (now.is_joint()) return Tried::not_now;
    const auto member = [&](std::uint64_t what) -> raft::NodeId {
        return 1 + draw(operation, times, what, cluster_.nodes().size());
    };
    const raft::NodeId first = member(0);
    ConfigurationChange wanted;
    const std::uint64_t kind = draw(operation, times, 2, 4);
    if (!now.is_voter(first)) {
        const bool learner = kind == 0 && !now.is_learner(first);
        wanted.steps.push_back({learner ? StepKind::add_learner : StepKind::add_voter, first});
    } else if (now.voters.size() > cluster_.settings().voters_min) {
        wanted.steps.push_back({kind < 2 ? StepKind::remove : StepKind::add_learner, first});
    }
    const raft::NodeId second = member(1);
    if (kind == 3 && second != first && !now.is_voter(second))
        wanted.steps.push_back({StepKind::add_voter, second});
    if (wanted.steps.empty()) return Tried::refused;
    if (wanted.steps.size() == 1 && draw(operation, times, 3, 4) == 0)
        wanted.transition = Transition::joint_implicit;
    return change(wanted);
}

/// Messages that no correct member sends: of a second leader of the term, and of the first in all
/// ways in which one can be damaged.
Tried Operator::forge(const Operation& operation, std::uint64_t times) {
    const Member* at = leader();
    if (at == nullptr) return Tried::not_now;
    const NodeId leads(static_cast<std::uint32_t>(at->core().id()));
    std::vector<NodeId> others(cluster_.nodes().begin(), cluster_.nodes().end());
    std::erase(others, leads);
    if (others.size() < 2) return Tried::refused; // nobody could be that second one
    Tried tried = Tried::not_now;
    for (const NodeId to : whom(operation, times, others)) {
        if (!up_(to) || to == leads) continue;
        raft::Message message;
        message.type = raft::MessageType::heartbeat;
        message.from = (others[0] == to ? others[1] : others[0]).value();
        message.to = to.value();
        message.term = at->core().term();
        cluster_.deliver(to, message);
        Member& receiver = cluster_.at(to);
        for (const raft::Message& damaged : impossible_messages(receiver.core(), leads.value())) {
            const Digest128 before = receiver.core().fingerprint();
            receiver.step(damaged);
            if (receiver.core().fingerprint() == before) continue;
            cluster_.ghost().on_trouble(
                to.value(), "it heeds a message that no correct member sends");
        }
        tried = Tried::taken;
    }
    return tried;
}

} // namespace promtact::raft_sim
