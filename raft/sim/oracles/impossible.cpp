// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "impossible.hpp"

#include <algorithm>
#include <memory>

#include <promtact/base/assert.hpp>

namespace promtact::raft_sim {
namespace {

using raft::EntryKind;
using raft::Message;
using raft::MessageType;
using raft::SnapshotChunk;
constexpr std::uint64_t beyond = raft::number_max + 1;

raft::Entries one_entry(
    raft::Index index, raft::Term term, EntryKind kind = EntryKind::command,
    std::vector<std::byte> data = {std::byte{1}}) {
    return raft::EntriesBuilder(index, 1, data.size()).push(term, kind, data).build();
}

void spoil_heads(std::vector<Message>& all, const Message& heartbeat, std::uint64_t term_jump_max) {
    const auto copy = [&]() -> Message& { return all.emplace_back(heartbeat); };
    copy().type = static_cast<MessageType>(200);
    copy().from = raft::no_node;
    copy().from = heartbeat.to;
    ++copy().to;
    copy().term = 0;
    copy().term = beyond;
    copy().term += term_jump_max + 1;
    copy().log_term = beyond;
    copy().index = beyond;
    copy().commit = beyond;
    copy().hint = beyond;
    copy().hint_term = beyond;
    copy().entries = one_entry(1, heartbeat.term);
    copy().chunk = std::make_shared<const SnapshotChunk>(); // shared
}

/// Requires: last.index is the receiver's last entry, so that the entries would fit
void spoil_entries(std::vector<Message>& all, const Message& append) {
    all.emplace_back(append).log_term = append.term + 1;
    all.emplace_back(append).entries = one_entry(append.index + 2, append.term);
    all.emplace_back(append).entries = one_entry(append.index + 1, 0);
    all.emplace_back(append).entries = one_entry(append.index + 1, append.term + 1);
    for (const auto kind : {static_cast<EntryKind>(9), EntryKind::noop, EntryKind::configuration})
        all.emplace_back(append).entries = one_entry(append.index + 1, append.term, kind);
}

void spoil_chunks(std::vector<Message>& all, const Message& snapshot) {
    PROMTACT_ASSERT(snapshot.chunk != nullptr);
    const auto with = [&](auto spoil) {
        auto chunk = std::make_shared<SnapshotChunk>(*snapshot.chunk); // shared by copies
        spoil(*chunk);
        all.emplace_back(snapshot).chunk = std::move(chunk);
    };
    all.emplace_back(snapshot).chunk.reset();
    with([](SnapshotChunk& c) { c.meta.index = 0; });
    with([](SnapshotChunk& c) { c.meta.index = beyond; });
    with([](SnapshotChunk& c) { c.meta.term = 0; });
    with([&](SnapshotChunk& c) { c.meta.term = snapshot.term + 1; });
    with([](SnapshotChunk& c) { c.meta.bytes = beyond; });
    with([](SnapshotChunk& c) { c.offset = c.meta.bytes + 1; });
    with([](SnapshotChunk& c) { c.data.push_back(std::byte{0}); });
    with([](SnapshotChunk& c) { c.meta.configuration = {}; });
    with([](SnapshotChunk& c) { std::ranges::reverse(c.meta.configuration.voters); });
    with([](SnapshotChunk& c) {
        c.length = 0;
        c.data.clear();
    });
}

} // namespace

std::vector<Message> impossible_messages(const raft::Core& receiver, raft::NodeId leader) {
    PROMTACT_ASSERT(leader != receiver.id());
    std::vector<Message> all;
    Message right;
    right.type = MessageType::heartbeat;
    right.from = leader;
    right.to = receiver.id();
    right.term = receiver.term();
    spoil_heads(all, right, receiver.options().term_jump_max);

    right.type = MessageType::append;
    right.index = receiver.log().last();
    right.log_term = receiver.log().last_term();
    if (right.index > 0) spoil_entries(all, right);

    right.type = MessageType::snapshot;
    right.index = 0;
    right.log_term = 0;
    SnapshotChunk chunk{.length = 10, .data = std::vector<std::byte>(10)};
    chunk.meta = {
        .index = receiver.log().last() + 100,
        .term = receiver.term(),
        .configuration = raft::make_configuration({1, 2, 3}),
        .bytes = 20};
    right.chunk = std::make_shared<const SnapshotChunk>(std::move(chunk)); // shared by copies
    spoil_chunks(all, right);
    return all;
}

} // namespace promtact::raft_sim
