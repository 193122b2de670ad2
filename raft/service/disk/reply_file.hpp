// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The file in which a member keeps the digest that its application reached at each recent entry.
// It is a ring of slots that are overwritten in place. Byte layout: ../README.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/raft/ids.hpp>

namespace promtact::service {

inline constexpr const char* replies_name = "REPLIES";
inline constexpr std::size_t reply_slot_bytes = 32;
inline constexpr std::size_t reply_head_bytes = 2 * reply_slot_bytes;
inline constexpr std::size_t reply_file_bytes = std::size_t{1} << 20;

/// The digest after one entry. It covers every reply up to that entry.
struct ReplyMark {
    raft::Index index = 0;
    raft::Term term = 0;
    std::uint64_t digest = 0;
    friend bool operator==(const ReplyMark&, const ReplyMark&) = default;
};

struct ReplyHead {
    ReplyMark confirmed{};   // only release 0.9.0 writes it
    raft::Index doubted = 0; // a peer's digest differed here
    friend bool operator==(const ReplyHead&, const ReplyHead&) = default;
};

struct ReplyRecord {
    ReplyHead head{};
    std::vector<ReplyMark> marks{}; // by index; includes the confirmed one
};

/// `owner` is the instance of the data directory, so that another's file counts as empty.
std::string encode_reply_slot(const ReplyMark& mark, std::uint64_t owner);
std::string encode_reply_head(const ReplyHead& head, std::uint64_t owner);
/// Skips the slots that are unused or damaged.
ReplyRecord decode_replies(std::string_view bytes, std::uint64_t owner);

} // namespace promtact::service
