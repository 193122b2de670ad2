// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Words and looks that the parts of the ghost share.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include <promtact/base/text.hpp>
#include <promtact/base/trace_hash.hpp>
#include <promtact/engine/invariant.hpp>
#include <promtact/raft/entries.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/raft/message.hpp>
#include <promtact/raft_sim/protocol.hpp>

namespace promtact::raft_sim {

inline std::string number(std::uint64_t value) {
    return std::to_string(value);
}
/// Names of sentences as protocol_to_the_end() tells them.
inline std::string joined(const std::set<std::string, std::less<>>& names) {
    return strings::joined(names, between);
}
inline std::string who(raft::NodeId member) {
    return "member " + std::to_string(member);
}
inline std::string pair(raft::NodeId leader, raft::NodeId follower) {
    return "leader " + std::to_string(leader) + " of " + std::to_string(follower);
}

inline Digest128 content_of(const raft::Entry& entry) {
    TraceHash hash;
    hash.add<1>({{static_cast<std::uint64_t>(entry.kind)}});
    hash.add(entry.data);
    return hash.value();
}

/// Whether the disk holds the entry, or a snapshot of the state after it.
inline bool holds(const raft::Image& disk, raft::Index index, raft::Term term) {
    if (disk.snapshot.index >= index) return true;
    const auto found = disk.entries.find(index);
    return found != disk.entries.end() && found->second.term == term;
}

inline raft::Index last_on(const raft::Image& disk) {
    const raft::Index last = disk.entries.empty() ? 0 : disk.entries.rbegin()->first;
    return std::max(last, disk.snapshot.index);
}
inline raft::Term last_term_on(const raft::Image& disk) {
    if (disk.entries.empty() || disk.entries.rbegin()->first < disk.snapshot.index)
        return disk.snapshot.term;
    return disk.entries.rbegin()->second.term;
}

/// S11: how a crash at the moment of sending would break what the message promises, if it would.
std::optional<engine::Broken> unkept_promise(const raft::Image& disk, const raft::Message& message);

} // namespace promtact::raft_sim
