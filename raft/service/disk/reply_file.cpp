// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/reply_file.hpp"

#include <algorithm>
#include <array>
#include <span>

#include <promtact/base/bytes.hpp>
#include <promtact/base/trace_hash.hpp>

namespace promtact::service {

std::string encode_reply_slot(const ReplyMark& mark, std::uint64_t owner) {
    std::array<std::byte, reply_slot_bytes> slot{};
    store_le<std::uint64_t>(slot, 0, mark.index);
    store_le<std::uint64_t>(slot, 8, mark.term);
    store_le<std::uint64_t>(slot, 16, mark.digest);
    store_le<std::uint64_t>(slot, 24, owner);
    store_le<std::uint64_t>(slot, 24, digest128(slot).low);
    return std::string(text_of(slot));
}

std::string encode_reply_head(const ReplyHead& head, std::uint64_t owner) {
    return encode_reply_slot(head.confirmed, owner) +
           encode_reply_slot({.index = head.doubted}, owner);
}

ReplyRecord decode_replies(std::string_view bytes, std::uint64_t owner) {
    ReplyRecord record;
    for (std::size_t at = 0; at + reply_slot_bytes <= bytes.size(); at += reply_slot_bytes) {
        const std::string_view slot = bytes.substr(at, reply_slot_bytes);
        const ReplyMark mark{
            .index = load_le<std::uint64_t>(bytes_of(slot), 0),
            .term = load_le<std::uint64_t>(bytes_of(slot), 8),
            .digest = load_le<std::uint64_t>(bytes_of(slot), 16)};
        if (mark.index == 0 || encode_reply_slot(mark, owner) != slot) continue;
        if (at == 0) record.head.confirmed = mark;
        if (at == reply_slot_bytes) {
            record.head.doubted = mark.index;
        } else if (at == 0 || mark.index != record.head.confirmed.index) {
            record.marks.push_back(mark);
        }
    }
    std::ranges::stable_sort(record.marks, {}, &ReplyMark::index);
    return record;
}

} // namespace promtact::service
