// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// libraft's entries and messages as values. The simulator keeps a message after the sender has
// freed it, or has crashed, so it must not point into the library's memory.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

extern "C" {
#include <raft.h>
}

namespace libraft {

/// A log entry that owns its data.
struct Entry {
    std::uint64_t term = 0;
    unsigned short type = RAFT_COMMAND;
    std::string data{};
};

/// Copies a buffer of the library.
inline std::string bytes_of(const raft_buffer& buffer) {
    return {static_cast<const char*>(buffer.base), buffer.len};
}

/// Copies entries of the library.
inline std::vector<Entry> from_library(std::span<const raft_entry> entries) {
    std::vector<Entry> copies;
    for (const raft_entry& entry : entries)
        copies.push_back({entry.term, entry.type, bytes_of(entry.buf)});
    return copies;
}

/// An array whose data is in one batch. The library frees both.
inline raft_entry* to_library(const std::vector<Entry>& entries) {
    if (entries.empty()) return nullptr;
    std::size_t size = 1; // a barrier may have no data
    for (const Entry& entry : entries)
        size += entry.data.size();
    auto* array = static_cast<raft_entry*>(raft_calloc(entries.size(), sizeof(raft_entry)));
    auto* batch = static_cast<char*>(raft_malloc(size));
    for (std::size_t i = 0, at = 0; i < entries.size(); at += entries[i++].data.size()) {
        const Entry& entry = entries[i];
        array[i] = {entry.term, entry.type, {batch + at, entry.data.size()}, batch};
        entry.data.copy(batch + at, entry.data.size());
    }
    return array;
}

/// An RPC. The pointers in `rpc` are stale, and the receiver replaces them.
struct Message {
    raft_message rpc{};
    std::vector<Entry> entries{};

    /// An index and a term identify an entry, so this covers the data too.
    [[nodiscard]] std::string describe() const {
        using std::to_string;
        if (rpc.type == RAFT_IO_REQUEST_VOTE) {
            const raft_request_vote& ask = rpc.request_vote;
            return "RequestVote term " + to_string(ask.term) + ", last " +
                   to_string(ask.last_log_index) + "@" + to_string(ask.last_log_term);
        }
        if (rpc.type == RAFT_IO_REQUEST_VOTE_RESULT) {
            const raft_request_vote_result& vote = rpc.request_vote_result;
            return (vote.vote_granted ? "granted term " : "denied term ") + to_string(vote.term);
        }
        if (rpc.type == RAFT_IO_APPEND_ENTRIES_RESULT) {
            const raft_append_entries_result& result = rpc.append_entries_result;
            return (result.rejected == 0 ? "accepted" : "rejected " + to_string(result.rejected)) +
                   " term " + to_string(result.term) + ", last " + to_string(result.last_log_index);
        }
        const raft_append_entries& append = rpc.append_entries;
        std::string text = "AppendEntries term " + to_string(append.term) + ", commit " +
                           to_string(append.leader_commit) + ", after " +
                           to_string(append.prev_log_index) + "@" + to_string(append.prev_log_term);
        raft_index index = append.prev_log_index;
        for (const Entry& entry : entries)
            text += " +" + to_string(++index) + "@" + to_string(entry.term);
        return text;
    }
};

} // namespace libraft
