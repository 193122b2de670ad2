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

/// Adds copies of a message, each spoiled in another way.
class Spoiler {
  public:
    Spoiler(std::vector<Message>& all, Message right) : all_(all), right_(std::move(right)) {}
    template <class Spoil>
    Spoiler& with(Spoil spoil) {
        spoil(all_.emplace_back(right_));
        return *this;
    }

  private:
    std::vector<Message>& all_;
    Message right_;
};

raft::Entries one_entry(
    raft::Index index, raft::Term term, EntryKind kind = EntryKind::command,
    std::vector<std::byte> data = {std::byte{1}}) {
    return raft::EntriesBuilder(index, 1, data.size()).push(term, kind, data).build();
}

void spoil_heads(std::vector<Message>& all, const Message& heartbeat, std::uint64_t term_jump_max) {
    Spoiler(all, heartbeat)
        .with([](Message& m) { m.type = static_cast<MessageType>(200); })
        .with([](Message& m) { m.from = raft::no_node; })
        .with([](Message& m) { m.from = m.to; })
        .with([](Message& m) { ++m.to; })
        .with([](Message& m) { m.term = 0; })
        .with([](Message& m) { m.term = beyond; })
        .with([term_jump_max](Message& m) { m.term += term_jump_max + 1; })
        .with([](Message& m) { m.log_term = beyond; })
        .with([](Message& m) { m.index = beyond; })
        .with([](Message& m) { m.commit = beyond; })
        .with([](Message& m) { m.hint = beyond; })
        .with([](Message& m) { m.hint_term = beyond; })
        .with([](Message& m) { m.entries = one_entry(1, m.term); })
        .with([](Message& m) { m.chunk = std::make_shared<const SnapshotChunk>(); }); // shared
}

/// Requires: last.index is the receiver's last entry, so that the entries would fit
void spoil_entries(std::vector<Message>& all, const Message& append) {
    Spoiler(all, append)
        .with([](Message& m) { m.log_term = m.term + 1; })
        .with([](Message& m) { m.entries = one_entry(m.index + 2, m.term); })
        .with([](Message& m) { m.entries = one_entry(m.index + 1, 0); })
        .with([](Message& m) { m.entries = one_entry(m.index + 1, m.term + 1); })
        .with([](Message& m) {
            m.entries = one_entry(m.index + 1, m.term, static_cast<EntryKind>(9));
        })
        .with([](Message& m) { m.entries = one_entry(m.index + 1, m.term, EntryKind::noop); })
        .with([](Message& m) {
            m.entries = one_entry(m.index + 1, m.term, EntryKind::configuration);
        });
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
