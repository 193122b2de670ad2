// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/raft/options.hpp>
#include <promtact/store/record.hpp>

namespace promtact::raft_store {
namespace {

constexpr std::size_t member_bytes = 64;
constexpr std::size_t hard_state_bytes = 24;
constexpr std::size_t installed_bytes = 16;
constexpr std::uint16_t possible_loss_flag = 0x100; // of member and hard state records

void put(std::span<std::byte> out, std::size_t at, const raft::HardState& hard) {
    store_le<std::uint64_t>(out, at, hard.term);
    store_le<std::uint64_t>(out, at + 8, hard.vote);
    store_le<std::uint64_t>(out, at + 16, hard.commit);
}

raft::HardState hard_state_in(std::span<const std::byte> in, std::size_t at) {
    return {
        .term = load_le<std::uint64_t>(in, at),
        .vote = load_le<std::uint64_t>(in, at + 8),
        .commit = load_le<std::uint64_t>(in, at + 16)};
}

bool possible(const raft::HardState& hard) noexcept {
    return hard.term <= raft::number_max && hard.commit <= raft::number_max &&
           (hard.term > 0 || hard.vote == raft::no_node);
}

/// Sizes out and writes the fixed part; the answer is the tag.
struct Encoder {
    std::vector<std::byte>& out;

    static wal::RecordTag tag(RecordType type, bool possible_loss = false) noexcept {
        return {
            .type = static_cast<std::uint16_t>(type),
            .flags = possible_loss ? possible_loss_flag : std::uint16_t{0},
            .schema = format_version};
    }
    wal::RecordTag operator()(const MemberRecord& record) const {
        out.assign(member_bytes, std::byte{0});
        std::copy(record.cluster.begin(), record.cluster.end(), out.begin());
        store_le<std::uint64_t>(out, 16, record.member);
        store_le<std::uint32_t>(out, 24, record.incarnation);
        put(out, 32, record.hard);
        store_le<std::uint64_t>(out, 56, record.base);
        return tag(RecordType::member, record.hard.possible_loss);
    }
    wal::RecordTag operator()(const raft::HardState& hard) const {
        out.assign(hard_state_bytes, std::byte{0});
        put(out, 0, hard);
        return tag(RecordType::hard_state, hard.possible_loss);
    }
    wal::RecordTag operator()(const EntryRecord& record) const {
        PROMTACT_ASSERT(record.data.size() <= record.bytes);
        PROMTACT_ASSERT(record.index <= raft::number_max);
        out.assign(entry_head_bytes, std::byte{0});
        store_le<std::uint64_t>(out, 0, record.index);
        store_le<std::uint64_t>(out, 8, record.term);
        store_le<std::uint32_t>(out, 16, record.bytes);
        store_le<std::uint8_t>(out, 20, static_cast<std::uint8_t>(record.kind));
        out.insert(out.end(), record.data.begin(), record.data.end());
        return tag(RecordType::entry);
    }
    wal::RecordTag operator()(const RestRecord& record) const {
        out.assign(rest_head_bytes, std::byte{0});
        store_le<std::uint32_t>(out, 0, record.offset);
        out.insert(out.end(), record.data.begin(), record.data.end());
        return tag(RecordType::rest);
    }
    wal::RecordTag operator()(const InstalledRecord& record) const {
        out.assign(installed_bytes, std::byte{0});
        store_le<std::uint64_t>(out, 0, record.index);
        store_le<std::uint64_t>(out, 8, record.term);
        return tag(RecordType::installed);
    }
};

/// The decoders say what is wrong, or nothing.
using Wrong = const char*;

Wrong read(std::span<const std::byte> in, MemberRecord& out) {
    if (in.size() != member_bytes) return "a member record of a wrong length";
    std::copy_n(in.begin(), out.cluster.size(), out.cluster.begin());
    out.member = load_le<std::uint64_t>(in, 16);
    out.incarnation = load_le<std::uint32_t>(in, 24);
    out.hard = hard_state_in(in, 32);
    out.base = load_le<std::uint64_t>(in, 56);
    if (out.member == raft::no_node) return "a log of nobody";
    if (out.incarnation == 0) return "an incarnation of 0";
    if (load_le<std::uint32_t>(in, 28) != 0) return "a reserved byte that is set";
    if (!possible(out.hard)) return "an impossible hard state";
    return out.base > raft::number_max ? "an index beyond its bound" : nullptr;
}

Wrong read(std::span<const std::byte> in, raft::HardState& out) {
    if (in.size() != hard_state_bytes) return "a hard state of a wrong length";
    out = hard_state_in(in, 0);
    return possible(out) ? nullptr : "an impossible hard state";
}

Wrong read(std::span<const std::byte> in, EntryRecord& out) {
    if (in.size() < entry_head_bytes) return "an entry shorter than its head";
    const auto kind = load_le<std::uint8_t>(in, 20);
    out = {
        .index = load_le<std::uint64_t>(in, 0),
        .term = load_le<std::uint64_t>(in, 8),
        .kind = static_cast<raft::EntryKind>(kind),
        .bytes = load_le<std::uint32_t>(in, 16),
        .data = in.subspan(entry_head_bytes)};
    if (out.index == 0 || out.index > raft::number_max) return "an entry with an impossible index";
    if (out.term == 0 || out.term > raft::number_max) return "an entry with an impossible term";
    if (kind >= raft::entry_kinds) return "an entry of no known kind";
    if (load_le<std::uint8_t>(in, 21) != 0 || load_le<std::uint16_t>(in, 22) != 0)
        return "a reserved byte that is set";
    return out.data.size() > out.bytes ? "an entry longer than it says" : nullptr;
}

Wrong read(std::span<const std::byte> in, RestRecord& out) {
    if (in.size() <= rest_head_bytes) return "a rest of an entry without content";
    out = {.offset = load_le<std::uint32_t>(in, 0), .data = in.subspan(rest_head_bytes)};
    return load_le<std::uint32_t>(in, 4) != 0 ? "a reserved byte that is set" : nullptr;
}

Wrong read(std::span<const std::byte> in, InstalledRecord& out) {
    if (in.size() != installed_bytes) return "an install of a wrong length";
    out = {.index = load_le<std::uint64_t>(in, 0), .term = load_le<std::uint64_t>(in, 8)};
    const bool possible = out.index > 0 && out.index <= raft::number_max && out.term > 0 &&
                          out.term <= raft::number_max;
    return possible ? nullptr : "an install of an impossible snapshot";
}

template <class Kind>
Result<Record> decode_as(const wal::RecordView& record) {
    Kind out{};
    if (const Wrong wrong = read(record.payload, out)) return corrupt_at(record.lsn, wrong);
    Record decoded(out);
    if (record.tag.flags == 0) return decoded;
    auto* member = std::get_if<MemberRecord>(&decoded);
    auto* hard = member != nullptr ? &member->hard : std::get_if<raft::HardState>(&decoded);
    if (hard == nullptr) return corrupt_at(record.lsn, "a flag that this record type cannot have");
    hard->possible_loss = true;
    return decoded;
}

} // namespace

const char* refusal(const raft::HardState& before, const raft::HardState& after) noexcept {
    if (after.term < before.term) return "a term that goes back";
    if (after.term == before.term && before.vote != raft::no_node && after.vote != before.vote)
        return "a second vote in one term";
    return after.commit < before.commit ? "a commit index that goes back" : nullptr;
}

Error corrupt_at(wal::Lsn lsn, std::string why) {
    return {Errc::corrupt, 0, "raft log, LSN " + std::to_string(lsn) + ": " + std::move(why)};
}

wal::RecordTag encode(const Record& record, std::vector<std::byte>& out) {
    return std::visit(Encoder{out}, record);
}

Result<Record> decode(const wal::RecordView& record) {
    const auto& [type, flags, schema] = record.tag;
    PROMTACT_ASSERT(record.lsn != 0);
    if (schema != format_version) {
        return Error{
            Errc::format, 0,
            "raft log, LSN " + std::to_string(record.lsn) + ": format " + std::to_string(schema) +
                ", this build reads " + std::to_string(format_version)};
    }
    if (flags != 0 && flags != possible_loss_flag)
        return corrupt_at(record.lsn, "a flag that nobody sets");
    switch (static_cast<RecordType>(type)) {
    case RecordType::member:
        return decode_as<MemberRecord>(record);
    case RecordType::hard_state:
        return decode_as<raft::HardState>(record);
    case RecordType::entry:
        return decode_as<EntryRecord>(record);
    case RecordType::rest:
        return decode_as<RestRecord>(record);
    case RecordType::installed:
        return decode_as<InstalledRecord>(record);
    }
    return corrupt_at(record.lsn, "a record of no known type " + std::to_string(type));
}

} // namespace promtact::raft_store
