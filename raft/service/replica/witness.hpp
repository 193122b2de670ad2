// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Remembers how far each member has come. A member that was restored from an older copy cannot know
// that itself, but the first frame after a hello tells it what that peer has seen, before any vote.
// A sighting can make a member wait for another. It never marks one as diverged.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <promtact/raft/core.hpp>
#include <promtact/wire/peer.hpp>

namespace promtact::service {

/// Used by the replica's thread. It does no I/O. Lifetime: the core outlives it.
class Witness {
  public:
    Witness(const raft::Core& core, std::uint64_t process)
        : core_(core), own_{core.id(), core.options().incarnation, process} {}

    /// Takes back an earlier to_store().
    void restore(const wire::Report& stored);
    /// Call it only while the log is known to be in its place.
    void advance(raft::Term durable_term);
    /// Requires: the peer has the same history
    void hear(raft::NodeId peer, const wire::Report& report);

    /// What the report has seen of this member, if that proves a rollback that the core does not
    /// know of. `lost` is how far a damaged log is known to have reached.
    [[nodiscard]] std::optional<wire::Sighting>
    proof_of_rollback(const wire::Report& report, raft::LogPosition lost) const;
    /// For each member, the latest committed entry that we or any peer have seen it hold.
    [[nodiscard]] const std::map<raft::NodeId, raft::LogPosition>& reached() const noexcept {
        return reached_;
    }
    [[nodiscard]] raft::LogPosition committed() const noexcept { return own_.committed; }

    void add_to(wire::Report& report) const;
    [[nodiscard]] wire::Report to_store() const;
    /// Whether a member has started or changed its term since the last call.
    bool take_news() noexcept { return std::exchange(news_, false); }

  private:
    void note_reached(const wire::Report& report);
    [[nodiscard]] bool forgot_start(const wire::Sighting& seen) const;

    const raft::Core& core_;
    wire::Sighting own_;
    std::vector<wire::Sighting> earlier_starts_{}; // ours, newest first
    std::map<raft::NodeId, wire::Sighting> peers_{};
    std::map<raft::NodeId, raft::LogPosition> reached_{};
    bool news_ = true;
};

} // namespace promtact::service
