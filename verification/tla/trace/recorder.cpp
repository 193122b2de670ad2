// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "recorder.hpp"

#include <algorithm>
#include <vector>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/raft/configuration_entry.hpp>

namespace promtact::tla {
namespace {

using raft::MessageType;

std::string config_json(const raft::Configuration& config) {
    std::vector<raft::NodeId> learners = config.learners;
    learners.insert(learners.end(), config.learners_next.begin(), config.learners_next.end());
    return format_text(
        R"({{"voters":[{}],"outgoing":[{}],"learners":[{}]}})", strings::joined(config.voters, ","),
        strings::joined(config.outgoing, ","), strings::joined(learners, ","));
}

std::string entry_json(const raft::Entry& entry) {
    if (entry.kind == raft::EntryKind::configuration) {
        const auto decoded = raft::decode_configuration_entry(entry.data);
        return format_text(
            R"({{"term":{},"config":{}}})", entry.term, config_json(decoded.value().configuration));
    }
    const int value = entry.data.empty() ? 0 : std::to_integer<int>(entry.data[0]);
    return format_text(R"({{"term":{},"value":{}}})", entry.term, value);
}

std::string entries_field(const raft::Entries& entries) {
    return format_text(R"(,"entries":[{}])", strings::joined(entries, ",", entry_json));
}

std::string state_fields(const raft::Core& core) {
    return format_text(
        R"(,"term":{},"vote":{},"role":"{}","last":[{},{}],"commit":{},"snap":{},"config":{})"
        R"(,"loss":{})",
        core.term(), core.vote(), to_string(core.role()), core.log().last_term(), core.log().last(),
        core.commit(), core.snapshot().index, config_json(core.configuration()),
        core.possible_loss());
}

std::string message_fields(const raft::Message& m) {
    return format_text(
        R"(,"type":"{}","from":{},"to":{},"term":{},"index":{},"logTerm":{},"commit":{}{})"
        R"(,"hint":{},"hintTerm":{})",
        m.reject ? "rejection" : to_string(m.type), m.from, m.to, m.term, m.index, m.log_term,
        m.commit, entries_field(m.entries), m.hint, m.hint_term);
}

} // namespace

void Recorder::add(raft::NodeId node, std::string_view event, std::string_view fields) {
    if (!events_.empty()) events_ += ',';
    events_ += format_text(R"({{"is":"{}","n":{}{}}})", event, node, fields);
    if (event != "Send" && event != "Sync") nodes_[node].state.clear();
}

void Recorder::add(raft::NodeId node, std::string_view event, std::uint64_t argument) {
    add(node, event, format_text(R"(,"i":{})", argument));
}

void Recorder::received(const raft::Core& before, const raft::Core& after, const raft::Message& m) {
    const raft::NodeId id = after.id();
    // Pre-votes name a term that nobody has entered yet.
    if (m.type == MessageType::pre_vote) return add(id, "PreVote", message_fields(m));
    if ((m.type == MessageType::pre_vote_reply && !m.reject) || m.term != after.term()) return;
    if (after.term() != before.term()) add(id, "UpdateTerm", m.term);
    if (m.type == MessageType::vote && after.vote() == m.from) add(id, "Vote", message_fields(m));
    if (after.counters().dropped != before.counters().dropped ||
        after.counters().appends_refused != before.counters().appends_refused)
        return;

    // A message without entries can still show that the logs match at some index.
    raft::Index matched = 0;
    if (m.type == MessageType::append && m.entries.empty()) matched = m.index;
    if (m.type == MessageType::heartbeat && m.log_term != 0 && m.commit == after.commit() &&
        m.commit > before.commit())
        matched = m.commit;
    if (m.type == MessageType::snapshot && m.chunk->meta.index <= after.commit())
        matched = m.chunk->meta.index;
    if (matched != 0) add(id, "Accept", matched);
    for (const raft::Entry& entry : m.entries)
        add(id, "Accept", entry.index);
}

void Recorder::input(
    const raft::Core& before, const raft::Core& after, const raft::Message* message) {
    const raft::NodeId id = after.id();
    const auto counted = [&](std::uint64_t raft::Counters::*counter) {
        return after.counters().*counter != before.counters().*counter;
    };
    if (message != nullptr) received(before, after, *message);
    if (counted(&raft::Counters::pre_votes)) add(id, "PreCampaign");
    if (counted(&raft::Counters::elections)) add(id, "Campaign");
    if (counted(&raft::Counters::leaderships)) add(id, "BecomeLeader");
    if (counted(&raft::Counters::compactions)) add(id, "Compact", after.snapshot().index);
    const bool installed = counted(&raft::Counters::snapshots_installed);
    if (installed) add(id, "Install", after.snapshot().index);
    if (counted(&raft::Counters::repairs)) add(id, "EndRepair");
    if (installed) return;

    const bool led = before.role() == raft::Role::leader && before.term() == after.term();
    if (after.commit() != before.commit()) add(id, led ? "Commit" : "LearnCommit", after.commit());
    if (!led) return;
    for (raft::Index index = before.log().last() + 1; index <= after.log().last(); ++index) {
        const raft::Entry entry = after.log().at(index);
        add(id, entry.kind == raft::EntryKind::configuration ? "Reconfigure" : "Propose",
            R"(,"entry":)" + entry_json(entry));
    }
    if (counted(&raft::Counters::reads_answered)) finish_round(id);
}

void Recorder::finish_round(raft::NodeId node) {
    add(node, "FinishRead", nodes_[node].round.number);
    nodes_[node].round = {};
}

void Recorder::sent(const raft::Message& m) {
    Round& round = nodes_[m.to].round;
    if (m.type == MessageType::heartbeat_reply && m.term == round.term &&
        m.context >= round.context && round.confirmed.insert(m.from).second)
        add(m.from, "ConfirmRead", round.number);
    if (m.type == MessageType::timeout_now) add(m.from, "Transfer", m.to);
    if (m.type == MessageType::snapshot) add(m.from, "SendSnapshot", m.chunk->meta.index);
    const std::string fields = message_fields(m);
    if (nodes_[m.from].sent.insert(fields).second) add(m.from, "Send", fields);
}

void Recorder::output(
    const raft::Counters& before, const raft::Core& core, const raft::Output& out) {
    const raft::NodeId id = core.id();
    Node& node = nodes_[id];
    if (core.counters().read_rounds != before.read_rounds) {
        add(id, "StartRead");
        node.round = {.number = ++rounds_, .term = core.term()};
        for (const raft::Message& m : out.messages) {
            if (m.type == MessageType::heartbeat)
                node.round.context = std::max(node.round.context, m.context);
        }
    }
    if (core.counters().reads_answered != before.reads_answered) finish_round(id);
    for (const raft::Message& m : out.messages)
        sent(m);
    // After the messages: a removed leader sends its last ones and steps down in one call.
    if (core.role() == raft::Role::follower && node.role != core.role()) add(id, "StepDown");
    node.role = core.role();
    if (out.must_persist()) add(id, "Write");

    if (out.installed) node.applied = out.installed->index;
    for (const raft::Entries& run : out.apply) {
        add(id, "Apply", format_text(R"(,"after":{}{})", node.applied, entries_field(run)));
        node.applied = run.last();
    }
    for (const raft::ReadyRead& read : out.reads) {
        add(id, "ServeRead",
            format_text(
                R"(,"after":{},"index":{},"applied":{})", read.context, read.index, node.applied));
    }
    const std::string state = state_fields(core);
    if (state != node.state) add(id, "State", state);
    node.state = state;
}

void Recorder::restarted(const raft::Core& core, const raft::Recovered& recovered) {
    nodes_[core.id()] = {.applied = recovered.snapshot.index};
    add(core.id(), "Restart", state_fields(core));
    // A stored snapshot chunk is a message that survived the crash, and brings its term.
    if (recovered.partial) add(core.id(), "UpdateTerm", recovered.partial->meta.term);
}

void Recorder::damaged(const raft::Core& core, bool marked) {
    add(core.id(), "Damage", state_fields(core) + format_text(R"(,"marked":{})", marked));
}

std::string
Recorder::line(std::uint64_t seed, bool pre_vote, const raft::Configuration& first) const {
    return format_text(
               R"({{"seed":"{}","preVote":{},"config":{},"events":[{}]}})", seed, pre_vote,
               config_json(first), events_) +
           '\n';
}

} // namespace promtact::tla
