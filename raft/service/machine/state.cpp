// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "state.hpp"

#include <promtact/base/numbers.hpp>
#include <promtact/raft/configuration_entry.hpp>
#include <promtact/wire/codec.hpp>

namespace promtact::service {
namespace {

constexpr std::uint8_t version1_tag = 0x80; // kv commands start with a small version number
/// These are stored as the addresses of impossible members, which earlier releases carry along.
constexpr std::uint64_t forgotten_writes_id = 0;
constexpr std::uint64_t lineage_id = ~std::uint64_t{0};
constexpr std::uint64_t handover_id = lineage_id - 1; // as its client, which 0.10.0 drops
constexpr std::uint8_t handover_tag = 0x48;
constexpr std::size_t handover_bytes = 26;
static_assert(handover_bytes < kv::command_head_bytes);
constexpr std::uint32_t key_value_version = 1;
constexpr std::uint32_t application_version = 2; // the head names the type
constexpr std::size_t head_fixed_bytes = 8;      // version, size of the head
constexpr std::size_t head_bytes_max = std::size_t{16} << 20;

} // namespace

wire::Bytes address_context(const wire::Member& member) {
    wire::Bytes context;
    wire::Writer out(context);
    out(member.id, member.peer, member.client);
    return context;
}

Result<void> note_address(const raft::Entry& entry, AddressBook& book) {
    if (entry.kind != raft::EntryKind::configuration) return {};
    PROMTACT_TRY_ASSIGN(const auto decoded, raft::decode_configuration_entry(entry.data));
    if (decoded.context.empty()) return {};
    wire::Member member;
    wire::Reader in(decoded.context);
    in(member.id, member.peer, member.client);
    PROMTACT_TRY(in.finish("the address in entry " + std::to_string(entry.index)));
    book[member.id] = member;
    return {};
}

wire::Bytes encode_handover(const Handover& handover) {
    wire::Bytes data;
    wire::Writer out(data);
    out(kv::command_version, handover_tag, handover.build, handover.since, handover.index);
    return data;
}

std::optional<Handover> decode_handover(std::span<const std::byte> data) {
    if (data.size() != handover_bytes) return std::nullopt;
    std::uint8_t version = 0;
    std::uint8_t tag = 0;
    Handover handover;
    wire::Reader in(data);
    in(version, tag, handover.build, handover.since, handover.index);
    if (version != kv::command_version || tag != handover_tag) return std::nullopt;
    return handover;
}

Result<kv::Answer> State::apply(const raft::Entry& entry) {
    extend_lineage(lineage, entry);
    if (entry.kind != raft::EntryKind::command) {
        PROMTACT_TRY(note_address(entry, addresses));
        machine->skip_to(entry.index);
        return kv::Answer{};
    }
    if (const std::optional<Handover> next = decode_handover(entry.data)) {
        if (next->index > handover.index) {
            const bool ahead = handover.build != 0 && machine->table().applied() > next->since;
            superseded = superseded || ahead;
            handover = *next;
        }
        machine->skip_to(entry.index);
        return kv::Answer{};
    }
    if (!entry.data.empty() && entry.data[0] == std::byte{version1_tag}) {
        PROMTACT_TRY(apply_version1(entry));
        return kv::Answer{};
    }
    return machine->apply(entry.index, entry.data);
}

Result<void> State::apply_version1(const raft::Entry& entry) {
    bool put = false;
    std::uint64_t key = 0;
    LastWrite write{.index = entry.index, .content = digest128(entry.data).low};
    wire::Reader in(entry.data.subspan(1));
    in(put, write.client, write.request, key, write.value);
    PROMTACT_TRY(in.finish("a version 1 log entry"));

    const auto last = last_writes_.find(write.client);
    if (last != last_writes_.end() && write.request <= last->second.request) {
        machine->skip_to(entry.index);
        return {};
    }
    wire::Bytes command;
    kv::encode(
        {.operation = put ? kv::Operation::put : kv::Operation::remove,
         .time = machine->table().now(),
         .key = std::to_string(key),
         .value = std::to_string(write.value)},
        command);
    PROMTACT_TRY_ASSIGN(const kv::Answer answer, machine->apply(entry.index, command));
    if (!put) write.value = parse_u64(answer.value).value_or(0);
    remember(write);
    return {};
}

void State::remember(const LastWrite& write) {
    LastWrite& last = last_writes_[write.client];
    clients_by_age_.erase(last.index);
    last = write;
    clients_by_age_[write.index] = write.client;
    if (last_writes_.size() <= version1_clients_max) return;
    const auto oldest = last_writes_.extract(clients_by_age_.begin()->second);
    forgotten_.add(oldest.key(), oldest.mapped().request);
    clients_by_age_.erase(clients_by_age_.begin());
}

void State::begin_snapshot(Worker& worker) {
    piece_.assign(head_fixed_bytes, std::byte{});
    wire::Writer out(piece_);
    const bool named = machine->type() != key_value_type;
    if (named) out(machine->type());
    const bool forgot = !forgotten_.bits().empty();
    const bool handed = handover.build != 0;
    out(static_cast<std::uint32_t>(addresses.size() + (forgot ? 2 : 1) + (handed ? 1 : 0)));
    if (forgot) out(forgotten_writes_id, forgotten_.bits(), std::string_view());
    for (const auto& [id, member] : addresses)
        out(id, member.peer, member.client);
    if (handed) out(handover_id, std::string_view(), text_of(encode_handover(handover)));
    out(lineage_id, encode_lineage(lineage), std::string_view());
    out(static_cast<std::uint32_t>(last_writes_.size()));
    for (const auto& [client, last] : last_writes_)
        out(client, last.request, last.value, last.index, last.content);
    store_le<std::uint32_t>(piece_, 0, named ? application_version : key_value_version);
    store_le<std::uint32_t>(piece_, 4, static_cast<std::uint32_t>(piece_.size()));
    head_unread_ = true;
    machine->begin_snapshot(worker);
}

Result<std::span<const std::byte>> State::read_snapshot(std::size_t bytes_max) {
    if (std::exchange(head_unread_, false)) return std::span<const std::byte>(piece_);
    piece_.resize(bytes_max);
    PROMTACT_TRY_ASSIGN(const std::size_t count, machine->read_snapshot(piece_));
    if (count == 0) machine->end_snapshot();
    return std::span<const std::byte>(piece_).first(count);
}

Result<void>
State::write_snapshot(const std::function<Result<void>(std::span<const std::byte>)>& each) {
    InlineWorker worker;
    begin_snapshot(worker);
    while (true) {
        PROMTACT_TRY_ASSIGN(const auto piece, read_snapshot());
        PROMTACT_TRY(each(piece));
        if (piece.empty()) return {};
    }
}

Result<void> StateLoader::feed(std::span<const std::byte> bytes) {
    const auto fill_head = [&](std::size_t size) {
        const std::size_t count = std::min(bytes.size(), size - std::min(size, head_.size()));
        wire::Writer(head_).raw(bytes.first(count));
        bytes = bytes.subspan(count);
        return head_.size() >= size;
    };
    if (!fill_head(head_fixed_bytes)) return {};
    const auto version = load_le<std::uint32_t>(head_, 0);
    if (version != key_value_version && version != application_version)
        return Error{Errc::format, 0, "service snapshot of version " + std::to_string(version)};
    const auto size = load_le<std::uint32_t>(head_, 4);
    if (size > head_bytes_max) return Error{Errc::corrupt, 0, "the snapshot's head is too large"};
    if (!fill_head(size)) return {};
    if (!machine_) PROMTACT_TRY(choose_machine());
    return machine_->feed(bytes);
}

Result<void> StateLoader::choose_machine() {
    MachineType stored;
    lists_offset_ = head_fixed_bytes;
    if (load_le<std::uint32_t>(head_, 0) == application_version) {
        stored.name.clear();
        wire::Reader(std::span<const std::byte>(head_).subspan(head_fixed_bytes))(stored.name);
        if (!is_machine_name(stored.name) || stored.name == key_value_type)
            return Error{Errc::corrupt, 0, "the snapshot's head names no state machine"};
        lists_offset_ += sizeof(std::uint32_t) + stored.name.size();
    }
    if (type_ != nullptr && type_->name != stored.name)
        return other_machine("the snapshot", stored.name, type_->name);
    machine_ = new_machine(type_ != nullptr ? *type_ : stored);
    return {};
}

Result<State> StateLoader::finish() && {
    if (!machine_) return Error{Errc::corrupt, 0, "the snapshot ends within its head"};
    PROMTACT_TRY(machine_->finish_feeding());
    State state;
    state.machine = std::move(machine_);
    std::vector<wire::Member> members;
    std::vector<State::LastWrite> writes;
    wire::Reader in(std::span<const std::byte>(head_).subspan(lists_offset_));
    in.list(members, head_bytes_max, [&in](auto& m) { in(m.id, m.peer, m.client); });
    in.list(writes, version1_clients_max, [&in](auto& w) {
        in(w.client, w.request, w.value, w.index, w.content);
    });
    PROMTACT_TRY(in.finish("the snapshot's head"));
    for (const wire::Member& member : members)
        state.addresses[member.id] = member;
    if (auto filter = state.addresses.extract(forgotten_writes_id)) {
        if (filter.mapped().peer.size() != ForgottenWrites::filter_bytes)
            return Error{Errc::corrupt, 0, "the snapshot's version 1 filter has the wrong size"};
        state.forgotten_ = ForgottenWrites(std::move(filter.mapped().peer));
    }
    if (const auto terms = state.addresses.extract(lineage_id)) {
        PROMTACT_TRY_ASSIGN(state.lineage, decode_lineage(terms.mapped().peer));
    }
    if (const auto named = state.addresses.extract(handover_id))
        state.handover = decode_handover(bytes_of(named.mapped().client)).value_or(Handover{});
    for (const State::LastWrite& write : writes)
        state.remember(write);
    return state;
}

Result<State> read_state(Result<wal::SnapshotReader> reader, const MachineType* type) {
    if (!reader) return reader.error();
    StateLoader loader(type);
    while (true) {
        PROMTACT_TRY_ASSIGN(const auto piece, reader->next());
        if (!piece) return std::move(loader).finish();
        PROMTACT_TRY(loader.feed(*piece));
    }
}

} // namespace promtact::service
