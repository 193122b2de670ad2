// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "interaction_runner.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/numbers.hpp>

#include "steps.hpp"

namespace promtact::raft::interaction {
namespace {

constexpr std::uint64_t election_ticks = 3;
constexpr std::uint64_t nodes_max = 64;
constexpr std::size_t rounds_max = 1000; // until nothing moves any more

Result<std::vector<NodeId>> read_ids(const std::vector<std::string>& values) {
    std::vector<NodeId> ids;
    for (const std::string& value : values) {
        PROMTACT_TRY_ASSIGN(const NodeId id, parse_u64(value));
        if (id == no_node) return bad("0 is not a member id");
        ids.push_back(id);
    }
    return ids;
}

Result<std::vector<NodeId>> ids_of(const Stanza& stanza, std::string_view key) {
    const Argument* argument = stanza.find(key);
    if (argument == nullptr) return std::vector<NodeId>{};
    return read_ids(argument->values);
}

/// The arguments without a value that are numbers.
Result<std::vector<NodeId>> plain_ids(const Stanza& stanza) {
    std::vector<std::string> words;
    for (const Argument& argument : stanza.arguments)
        if (argument.values.empty()) words.push_back(argument.key);
    return read_ids(words);
}

Result<std::uint64_t>
number_of(const Stanza& stanza, std::string_view key, std::uint64_t otherwise) {
    const Argument* argument = stanza.find(key);
    if (argument == nullptr || argument->values.size() != 1) return otherwise;
    return parse_u64(argument->values.front());
}

bool is_true(const Stanza& stanza, std::string_view key) {
    const Argument* argument = stanza.find(key);
    return argument != nullptr && argument->values == std::vector<std::string>{"true"};
}

constexpr std::pair<std::string_view, MessageType> type_names[] = {
    {"MsgPreVote", MessageType::pre_vote},    {"MsgPreVoteResp", MessageType::pre_vote_reply},
    {"MsgVote", MessageType::vote},           {"MsgVoteResp", MessageType::vote_reply},
    {"MsgApp", MessageType::append},          {"MsgAppResp", MessageType::append_reply},
    {"MsgHeartbeat", MessageType::heartbeat}, {"MsgHeartbeatResp", MessageType::heartbeat_reply},
    {"MsgSnap", MessageType::snapshot},       {"MsgTimeoutNow", MessageType::timeout_now}};

Result<std::optional<MessageType>> type_of(const Stanza& stanza) {
    const auto wanted = stanza.value("type");
    if (!wanted) return std::optional<MessageType>{};
    for (const auto& [name, type] : type_names)
        if (name == *wanted) return std::optional(type);
    return bad("message type " + std::string(*wanted) + " is not known");
}

/// As etcd's test environment sets its nodes up; nobody stands for election by himself, since who
/// does depends on how timeouts are drawn.
Result<Options> options_of(const Stanza& stanza) {
    Options options;
    options.election_ticks = election_ticks;
    options.heartbeat_ticks = 1;
    options.priority = 100;
    options.stall_ticks = 0;
    options.trailing_entries = 0;
    options.pre_vote = is_true(stanza, "prevote");
    options.check_quorum = is_true(stanza, "checkquorum");
    PROMTACT_TRY_ASSIGN(
        const std::uint64_t window, number_of(stanza, "inflight", options.inflight_messages));
    options.inflight_messages = static_cast<std::uint32_t>(std::min<std::uint64_t>(window, 1024));
    return options;
}

} // namespace

Result<void> InteractionRunner::add_nodes(const Stanza& stanza) {
    PROMTACT_TRY_ASSIGN(const auto counts, plain_ids(stanza));
    if (counts.size() != 1 || counts[0] + cluster_.size() > nodes_max)
        return bad("how many nodes to add is not clear");
    NodePlan plan;
    PROMTACT_TRY_ASSIGN(plan.voters, ids_of(stanza, "voters"));
    PROMTACT_TRY_ASSIGN(plan.learners, ids_of(stanza, "learners"));
    PROMTACT_TRY_ASSIGN(plan.index, number_of(stanza, "index", 0));
    PROMTACT_TRY_ASSIGN(plan.options, options_of(stanza));
    plan.content = stanza.value("content").value_or("");
    // With leases etcd's does not forget: somebody may count on it.
    if (const auto reads = stanza.value("read-only")) lease_reads_ = *reads == "lease-based";
    plan.asynchronous = is_true(stanza, "async-storage-writes");
    for (std::uint64_t i = 0; i < counts[0]; ++i)
        PROMTACT_TRY(cluster_.add(plan));
    return {};
}

Result<void> InteractionRunner::deliver(const Stanza& stanza) {
    PROMTACT_TRY_ASSIGN(const auto type, type_of(stanza));
    PROMTACT_TRY_ASSIGN(const auto receivers, plain_ids(stanza));
    PROMTACT_TRY_ASSIGN(const auto drops, ids_of(stanza, "drop"));
    for (const NodeId id : receivers)
        cluster_.deliver(id, type, false);
    for (const NodeId id : drops)
        cluster_.deliver(id, type, true);
    return {};
}

Result<void> InteractionRunner::stabilize(const Stanza& stanza) {
    PROMTACT_TRY_ASSIGN(auto ids, plain_ids(stanza));
    const bool all = ids.empty();
    for (NodeId id = 1; all && id <= cluster_.size(); ++id)
        ids.push_back(id);
    for (const NodeId id : ids) {
        if (cluster_.core(id) == nullptr)
            return bad("node " + std::to_string(id) + " is not there");
    }
    bool moved = true;
    for (std::size_t round = 0; moved; ++round) {
        if (round == rounds_max) return bad("the nodes do not stabilize");
        moved = false;
        for (const NodeId id : ids) {
            if (!cluster_.is_ready(id)) continue;
            cluster_.process(id);
            moved = true;
        }
        for (const NodeId id : ids)
            moved = cluster_.deliver(id, std::nullopt, false) || moved;
        for (const NodeId id : ids)
            moved = cluster_.complete(id) || moved;
    }
    return {};
}

Result<void> InteractionRunner::change_members(const Stanza& stanza) {
    PROMTACT_TRY_ASSIGN(const auto ids, plain_ids(stanza));
    if (ids.size() != 1 || cluster_.core(ids[0]) == nullptr)
        return bad("which node proposes is not clear");
    ConfigurationChange change;
    PROMTACT_TRY_ASSIGN(change.steps, read_steps(stanza.input));
    if (stanza.value("transition") == "explicit") change.transition = Transition::joint_explicit;
    if (stanza.value("transition") == "implicit") change.transition = Transition::joint_implicit;
    cluster_.change(ids[0], change);
    return {};
}

Result<void> InteractionRunner::process(const Stanza& stanza) {
    PROMTACT_TRY_ASSIGN(const auto ids, plain_ids(stanza));
    for (const NodeId id : ids) {
        if (cluster_.core(id) == nullptr)
            return bad("node " + std::to_string(id) + " is not there");
        if (stanza.command == "process-ready") cluster_.process(id);
        if (stanza.command == "process-append-thread") cluster_.complete(id);
    }
    return {};
}

/// Commands with one node and, some of them, one more word.
Result<void> InteractionRunner::act(const Stanza& stanza, NodeId id) {
    Core& core = *cluster_.core(id);
    const std::string& command = stanza.command;
    if (command == "campaign") {
        core.campaign();
    } else if (command == "propose") {
        cluster_.propose(id, stanza.word(1));
    } else if (command == "tick-heartbeat") {
        cluster_.tick(id, 1);
    } else if (command == "tick-election") {
        cluster_.tick(id, election_ticks);
    } else if (command == "set-randomized-election-timeout") {
        PROMTACT_TRY_ASSIGN(const std::uint64_t ticks, number_of(stanza, "timeout", 0));
        cluster_.set_timeout(id, ticks);
    } else if (command == "forget-leader") {
        return lease_reads_ ? Result<void>{} : cluster_.forget_leader(id);
    } else if (command == "send-snapshot") {
        PROMTACT_TRY_ASSIGN(const NodeId to, parse_u64(stanza.word(1)));
        if (!cluster_.send_snapshot(id, to)) return bad("there is nothing to send");
    } else if (command == "compact") {
        PROMTACT_TRY_ASSIGN(const Index index, parse_u64(stanza.word(1)));
        return cluster_.compact(id, index);
    } else if (command == "report-unreachable") {
        PROMTACT_TRY_ASSIGN(const NodeId other, parse_u64(stanza.word(1)));
        core.unreachable(other);
    } else {
        return bad("unknown command " + command);
    }
    return {};
}

Result<void> InteractionRunner::run(const Stanza& stanza) {
    const std::string& command = stanza.command;
    constexpr std::array looking{"log-level", "raft-log", "raft-state", "status"};
    if (std::find(looking.begin(), looking.end(), command) != looking.end()) return {};
    if (command == "add-nodes") return add_nodes(stanza);
    if (command == "deliver-msgs") return deliver(stanza);
    if (command == "stabilize") return stabilize(stanza);
    if (command == "propose-conf-change") return change_members(stanza);
    if (command == "process-apply-thread") return {}; // ours apply as soon as they are told
    if (command == "process-ready" || command == "process-append-thread") return process(stanza);
    if (command == "transfer-leadership") {
        PROMTACT_TRY_ASSIGN(const NodeId from, number_of(stanza, "from", 0));
        PROMTACT_TRY_ASSIGN(const NodeId to, number_of(stanza, "to", 0));
        Core* core = cluster_.core(from);
        if (core == nullptr) return bad("the leadership transfer names no valid node");
        core->transfer(to);
        return {};
    }
    const NodeId first = parse_u64(stanza.word(0)).value_or(0);
    if (cluster_.core(first) == nullptr) return bad("no node for command " + command);
    return act(stanza, first);
}

} // namespace promtact::raft::interaction
