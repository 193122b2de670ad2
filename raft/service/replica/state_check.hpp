// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compares the states of an application's replicas, which can differ although all replies agree.
// The leader announces an index, and each member reports a fingerprint of its snapshot() there.
// A difference proves no bug, so a member that differs only takes over the state of the others.
// Design: ../README.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/raft/core.hpp>

#include "machine/state.hpp"
#include "replica/application_report.hpp"
#include "replica/node.hpp"
#include "replica/program_watch.hpp"
#include "replica/snapshots.hpp"

namespace promtact::service {

/// Used by the replica's thread. Lifetime: what it is given outlives it.
class StateCheck {
  public:
    using Time = std::chrono::nanoseconds;
    struct Parts {
        Host& host;
        const Network& network;
        const raft::Core& core;
        State& state;
        Snapshotter& snapshots;
        ProgramWatch& program;
        std::function<void(raft::NodeId, const ApplicationReport&)> send;
    };

    StateCheck(Parts parts, Time election_timeout);

    /// Forgets what an earlier process of the member reported. `takes_part`: its release does.
    void note_process(raft::NodeId member, std::uint64_t process, bool takes_part);
    void hear(raft::NodeId member, const ApplicationReport& report);
    /// The state now comes from the leader's snapshot.
    void on_installed();
    /// Call it after applying entries. `waiting`: a query or a snapshot waits for a check.
    void step(bool waiting);

    /// The member must stay at its present index.
    [[nodiscard]] bool holds_entries() const;
    /// Whether a query may see the present state.
    [[nodiscard]] bool allows_queries() const { return allows(in_doubt() || !ever_passed_); }
    [[nodiscard]] bool allows_snapshots() const { return allows(in_doubt()); }
    /// Empty unless the member is untrusted, has drifted, or waits too long for a check.
    [[nodiscard]] std::string_view problem() const;
    /// Whether some voter was last heard with another build than ours.
    [[nodiscard]] bool builds_differ() const;
    /// Whether this build has computed another state than an older one that still runs.
    [[nodiscard]] bool drifts() const { return !drift_.empty() && builds_differ(); }
    /// Empty unless a state that differed was replaced.
    [[nodiscard]] std::string_view warning() const noexcept { return warning_; }
    [[nodiscard]] std::uint64_t repairs() const noexcept { return repairs_; }
    /// Without `confirmed`.
    [[nodiscard]] ApplicationReport report() const;

  private:
    struct Peer {
        std::uint64_t process = 0;
        bool takes_part = true;
        std::uint64_t build = 0;
        std::uint64_t since = 0;
        std::map<raft::Index, StateFingerprint> states{};
    };
    struct Round {
        enum class Phase : std::uint8_t { capturing, comparing, fetching, restoring };
        Phase phase = Phase::capturing;
        raft::Index index = 0;
        Digest128 digest{};
        bool holds = false; // no later entry is applied, so the state can be replaced
        Time deadline{};
        InspectionRef job{};
        raft::NodeId source = raft::no_node;
        StateFingerprint source_state{};
        std::string image{};
    };
    /// One of our images, for the members that turn out to differ.
    struct Offer {
        InspectionRef job{};
        Time until{};
    };

    [[nodiscard]] HostedMachine& machine() const { return *parts_.state.machine; }
    [[nodiscard]] bool in_doubt() const { return repairs_ > 0 || differs_ || builds_differ(); }
    [[nodiscard]] bool allows(bool doubt) const;
    [[nodiscard]] bool is_cheap() const;
    [[nodiscard]] bool can_check() const;
    [[nodiscard]] Time patience() const;
    [[nodiscard]] const StateFingerprint* state_of(raft::NodeId member) const;
    [[nodiscard]] std::uint64_t since_of(raft::NodeId member) const;
    [[nodiscard]] std::optional<raft::NodeId> choose_source() const;
    [[nodiscard]] bool alike(const StateFingerprint& one, const StateFingerprint& other) const;

    void broadcast(const ApplicationReport& report);
    void announce_if_due();
    void expect(raft::Index index);
    void begin_round();
    void after_capture();
    void compare();
    void on_piece(raft::NodeId member, const ImagePiece& piece);
    void after_restore();
    void note_repair();
    void pass();
    void end_round();

    Parts parts_;
    Time election_timeout_;
    std::map<raft::NodeId, Peer> peers_{};
    raft::Index due_ = 0; // the announced index, until we reach it
    std::optional<Round> round_{};
    std::map<raft::Index, Offer> offers_{};
    StateFingerprint own_{};
    std::optional<Digest128> passed_digest_{}; // entries that leave it alone change no state
    std::optional<Time> waiting_since_{};
    Time announced_at_{};
    Digest128 announced_digest_{};
    bool wanted_ = false;
    bool asked_ = false;      // the leader, since the last round
    bool peer_wants_ = false; // since the last announcement
    bool ever_passed_ = false;
    bool differs_ = false;      // at the last check, which could not replace the state
    bool incomparable_ = false; // snapshot() does not return what restore() was given
    std::uint64_t repairs_ = 0;
    std::string warning_{};
    std::string drift_{};
};

} // namespace promtact::service
