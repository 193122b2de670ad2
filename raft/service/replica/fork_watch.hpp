// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds the peers that have committed other entries than this member, as after a rollback that no
// witness reported, and decides which side stops. With the same voters, only one side can have a
// quorum. With different voters both can, and the later membership wins.
#pragma once

#include <cstdint>
#include <map>

#include <promtact/raft/core.hpp>
#include <promtact/wire/peer.hpp>

#include "machine/state.hpp"

namespace promtact::service {

/// Used by the replica's thread. It does no I/O. Lifetime: the core and the state outlive it.
class ForkWatch {
  public:
    /// From its last report.
    struct Peer {
        raft::LogPosition committed{};
        wire::Standing standing{};
        bool forked = false;
    };
    enum class Verdict : std::uint8_t {
        clear,
        contested,  // another history has a later membership, and may still get a quorum
        superseded, // it has one
        outvoted,   // too many of our voters have other histories for a quorum
    };

    ForkWatch(const raft::Core& core, const State& state) : core_(core), state_(state) {}

    /// Requires: the state is that of the recovered snapshot
    void start(const raft::Recovered& recovered, raft::Index committed);
    void on_snapshot_installed() { members_ = core_.snapshot().configuration; }
    /// For each configuration entry that is applied. Errors: corrupt
    Result<void> on_configuration(const raft::Entry& entry);
    /// `committed` is our own position. Requires: the report has a standing
    void hear(raft::NodeId id, const wire::Report& report, raft::LogPosition committed);

    [[nodiscard]] Verdict verdict() const noexcept { return verdict_; }
    [[nodiscard]] bool forked(raft::NodeId id) const;
    [[nodiscard]] const std::map<raft::NodeId, Peer>& peers() const noexcept { return peers_; }
    [[nodiscard]] const Lineage& lineage() const;
    /// Without `ready` and `diverged`.
    [[nodiscard]] wire::Standing standing() const;

  private:
    [[nodiscard]] bool has_later_membership(const wire::Standing& theirs) const;
    [[nodiscard]] Verdict decide() const;

    const raft::Core& core_;
    const State& state_;
    raft::Configuration members_{}; // at the applied index
    Lineage recovered_{};           // stands in for the state's until the log is replayed
    raft::Index recovered_end_ = 0;
    std::map<raft::NodeId, Peer> peers_{};
    Verdict verdict_ = Verdict::clear;
};

} // namespace promtact::service
