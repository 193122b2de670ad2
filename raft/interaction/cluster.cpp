// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "cluster.hpp"

#include <algorithm>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>

namespace promtact::raft::interaction {
namespace {

constexpr std::size_t cluster_rounds_max =
    1000; // of one node that always has something to hand out

bool is_sign_of_leader(const Message& message) {
    return message.type == MessageType::append || message.type == MessageType::heartbeat ||
           message.type == MessageType::snapshot || message.type == MessageType::vote;
}

} // namespace

Result<void> Cluster::add(const NodePlan& plan) {
    Image image;
    image.snapshot.index = plan.index;
    image.snapshot.term = plan.index == 0 ? 0 : 1;
    image.snapshot.configuration = make_configuration(plan.voters, plan.learners);
    image.snapshot.bytes = plan.content.size();
    const auto state = bytes_of(plan.content);
    image.state.assign(state.begin(), state.end());
    if (plan.index > 0) offset_ = 1;
    Options options = plan.options;
    options.id = nodes_.size() + 1;
    PROMTACT_TRY_ASSIGN(Core core, Core::open(options, image.recovered()));
    auto node = std::make_unique<Node>(std::move(core), std::move(image));
    node->store.held = plan.asynchronous;
    node->visible = state_of(node->core, offset_);
    node->states[plan.index] = plan.content;
    nodes_[options.id] = std::move(node);
    return {};
}

Core* Cluster::core(NodeId id) {
    const auto found = nodes_.find(id);
    return found == nodes_.end() ? nullptr : &found->second->core;
}

NodeState Cluster::present(NodeId id) const {
    NodeState state = state_of(nodes_.at(id)->core, offset_);
    state.answers_late = nodes_.at(id)->answers_late;
    return state;
}

NodeState Cluster::stored(NodeId id) const {
    return stored_state_of(nodes_.at(id)->store.image(), offset_);
}

void Cluster::tick(NodeId id, std::uint64_t ticks) {
    Node& node = *nodes_.at(id);
    for (; ticks > 0; --ticks) {
        node.core.tick();
        ++node.silent;
        if (node.timeout == 0 || node.silent < node.timeout) continue;
        node.silent = 0;
        node.core.campaign();
    }
}

Result<void> Cluster::forget_leader(NodeId id) {
    Node& node = *nodes_.at(id);
    if (node.core.role() == Role::leader || node.core.leader() == no_node) return {};
    hand_out(node);
    Recovered recovered = node.store.image().recovered();
    recovered.applied = node.core.applied();
    Options options = node.core.options();
    ++options.incarnation;
    PROMTACT_TRY_ASSIGN(node.core, Core::open(options, recovered));
    return {};
}

/// All of the newest snapshot: of what is applied, as theirs always has it at hand.
SnapshotChunkRef Cluster::newest_snapshot(const Node& node) {
    auto meta = node.core.snapshot_at(node.core.applied());
    if (!meta) meta = node.core.snapshot();
    const auto state = node.states.find(meta->index);
    if (state == node.states.end()) return nullptr;
    SnapshotChunk chunk{.meta = *meta};
    const auto bytes = bytes_of(state->second);
    chunk.meta.bytes = bytes.size();
    chunk.length = static_cast<std::uint32_t>(bytes.size());
    chunk.data.assign(bytes.begin(), bytes.end());
    // Shared by copies of the message.
    return std::make_shared<const SnapshotChunk>(std::move(chunk));
}

bool Cluster::send_snapshot(NodeId from, NodeId to) {
    Node& node = *nodes_.at(from);
    Message message{
        .type = MessageType::snapshot, .from = from, .to = to, .term = node.core.term()};
    message.chunk = newest_snapshot(node);
    if (message.chunk == nullptr) return false;
    flights_.push_back({.message = std::move(message)});
    return true;
}

bool Cluster::is_ready(NodeId id) const {
    const Node& node = *nodes_.at(id);
    return node.core.has_output() || present(id) != node.visible;
}

void Cluster::process(NodeId id) {
    Node& node = *nodes_.at(id);
    node.visible = present(id);
    hand_out(node);
    // Ours asks for votes once its own is durable, theirs at once.
    while (node.core.role() == Role::candidate && complete(id)) {
    }
}

bool Cluster::complete(NodeId id) {
    Node& node = *nodes_.at(id);
    if (node.store.pending() == 0) return false;
    node.store.complete(1);
    hand_out(node);
    return true;
}

void Cluster::hand_out(Node& node) {
    for (std::size_t round = 0;; ++round) {
        PROMTACT_ASSERT(round < cluster_rounds_max);
        const auto proof = node.store.next();
        PROMTACT_ASSERT(proof.has_value());
        if (*proof) node.core.persisted(**proof);
        if (!node.core.has_output()) return;
        node.core.take(node.out);
        if (node.out.must_persist()) {
            const auto begun = node.store.begin(node.out);
            PROMTACT_ASSERT(begun.has_value());
        }
        for (Message& message : node.out.messages)
            send(node, std::move(message));
        if (node.out.installed) {
            const auto& bytes = node.store.image().partial_state;
            node.states.clear();
            node.states[node.out.installed->index] = std::string(text_of(bytes));
        }
        for (const Entries& run : node.out.apply) {
            for (const Entry& entry : run) {
                std::string state = node.states.empty() ? "" : node.states.rbegin()->second;
                if (entry.kind == EntryKind::command) state += text_of(entry.data);
                node.states[entry.index] = std::move(state);
            }
        }
        if (node.out.received) node.core.install(node.out.received->index);
    }
}

/// Messages that theirs does not send: the refusal of who hears a leader, and a request for votes
/// that nobody has answered, once more.
bool Cluster::is_only_ours(Node& node, const Message& message) {
    if (message.type == MessageType::pre_vote_reply)
        return message.reject && node.core.options().check_quorum && node.core.leader() != no_node;
    if (message.type != MessageType::pre_vote && message.type != MessageType::vote) return false;
    return !node.asked.insert({message.type, message.to, message.term, message.context}).second;
}

void Cluster::send(Node& node, Message message) {
    if (is_only_ours(node, message)) return;
    if (message.chunk != nullptr) {
        message.chunk = newest_snapshot(node);
        if (message.chunk == nullptr) return node.core.snapshot_unavailable(message.to);
    }
    flights_.push_back({.message = std::move(message)});
}

void Cluster::hand_over(NodeId id, Flight flight) {
    const Core& node = *core(id);
    if (node.role() == Role::leader || node.leader() == no_node) return;
    flight.message.from = id;
    flight.message.to = node.leader();
    flights_.push_back(std::move(flight));
}

void Cluster::propose(NodeId id, std::string_view data) {
    if (!core(id)->propose(bytes_of(data)).accepted())
        hand_over(id, {.proposal = std::string(data)});
}

void Cluster::change(NodeId id, const ConfigurationChange& change) {
    const ProposeResult result = core(id)->propose_config(change, Force::yes);
    if (result.status == ProposeStatus::not_leader) return hand_over(id, {.change = change});
    // A change that is refused takes a place in etcd's log, as an entry without content.
    if (!result.accepted()) propose(id, "");
}

bool Cluster::deliver(NodeId to, std::optional<MessageType> type, bool drop) {
    const auto wanted = [to, type](const Flight& flight) {
        const bool typed = !type || (flight.is_message() && flight.message.type == *type);
        return flight.message.to == to && typed;
    };
    std::deque<Flight> taken;
    std::deque<Flight> rest;
    for (Flight& flight : flights_)
        (wanted(flight) ? taken : rest).push_back(std::move(flight));
    flights_ = std::move(rest);
    for (const Flight& flight : taken)
        if (!drop && core(to) != nullptr) arrive(to, flight);
    return !taken.empty();
}

void Cluster::arrive(NodeId to, const Flight& flight) {
    if (flight.proposal) return propose(to, *flight.proposal);
    if (flight.change) return change(to, *flight.change);
    Node& node = *nodes_.at(to);
    node.core.step(flight.message);
    if (is_sign_of_leader(flight.message)) node.silent = 0;
    if (flight.message.type == MessageType::heartbeat && node.store.held &&
        node.store.image().hard.term < node.core.term())
        node.answers_late = true;
}

Result<void> Cluster::compact(NodeId id, Index index) {
    Node& node = *nodes_.at(id);
    const auto meta = node.core.snapshot_at(index);
    const auto state = node.states.find(index);
    if (!meta || state == node.states.end())
        return Error{Errc::invalid_argument, 0, "nothing to compact at " + std::to_string(index)};
    const auto bytes = bytes_of(state->second);
    PROMTACT_TRY(node.core.compact(node.store.save_snapshot(*meta, {bytes.begin(), bytes.end()})));
    node.visible = present(id);
    return {};
}

} // namespace promtact::raft::interaction
