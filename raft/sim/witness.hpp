// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member did, told as it happens.
#pragma once

#include <string_view>

#include <promtact/base/trace_hash.hpp>
#include <promtact/kv/command.hpp>
#include <promtact/raft/core.hpp>
#include <promtact/raft/memory_store.hpp>

namespace promtact::raft_sim {

/// A read that was answered.
struct ServedRead {
    raft::Index committed = 0; // by anybody, when it was asked
    raft::Index index = 0;     // at which it was answered
    raft::Index applied = 0;   // by the state machine then
    bool asked = true;         // and not answered before
};

class Witness {
  public:
    Witness() = default;
    Witness(const Witness&) = default;
    Witness& operator=(const Witness&) = default;
    virtual ~Witness() = default;

    /// The member has begun a life.
    virtual void on_open(const raft::Core& core) = 0;
    /// The scenario corrupts this member's disk, which held `before`, and its store has noticed.
    virtual void on_possible_loss(raft::NodeId member, const raft::Image& before) = 0;
    /// After every input and every take().
    virtual void on_state(const raft::Core& core) = 0;
    /// Entries that a batch brings, and whether it begins with a snapshot.
    virtual void on_entries(const raft::Core& core, const raft::Entries& entries) = 0;
    virtual void on_installed(const raft::Core& core, const raft::SnapshotMeta& meta) = 0;
    /// Everything of one take() was told.
    virtual void on_taken(const raft::Core& core) = 0;
    virtual void on_send(const raft::Core& core, const raft::Message& message) = 0;
    virtual void on_apply(const raft::Core& core, const raft::Entry& entry) = 0;
    /// The state after the entry at `index`.
    virtual void on_digest(raft::NodeId member, raft::Index index, const Digest128& digest) = 0;
    /// A request of a session was carried out by the entry at `index`, and not merely answered.
    virtual void on_request(raft::NodeId member, raft::Index index, const kv::Request& request) = 0;
    virtual void on_snapshot(const raft::Core& core, const raft::SnapshotMeta& meta) = 0;
    virtual void on_read(raft::NodeId member, const ServedRead& read) = 0;
    /// The core refuses what it asked for itself, or what its own disk holds.
    virtual void on_trouble(raft::NodeId member, std::string_view what) = 0;
    /// The highest index that any leader has committed.
    [[nodiscard]] virtual raft::Index committed() const = 0;
};

} // namespace promtact::raft_sim
