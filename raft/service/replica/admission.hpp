// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets one process at a time speak for each member. A copy of a data directory passes every check
// of the hello, but what it acknowledges is not on the member's disk.
//
// The connected process keeps its place. Another waits until that connection ends, as after a
// restart or a move, or until the connected process echoes the newcomer's number, which proves that
// both ran at once. If none is connected, the process at the member's address has precedence.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/wire/peer.hpp>

#include "replica/node.hpp"

namespace promtact::service {

/// Used by the replica's thread. It sends nothing itself.
class Admission {
  public:
    struct Decision {
        enum class Kind : std::uint8_t { admit, challenge, refuse };
        Kind kind = Kind::admit;
        ConnectionId connection = 0;
        std::uint64_t member = 0;
        std::uint64_t process =
            0;                // challenge: to be echoed; refuse: if not 0, a proven second copy
        std::string reason{}; // refuse
        wire::Bytes frames{}; // admit: what arrived meanwhile
    };

    Admission(std::uint64_t process, std::uint64_t election_ticks)
        : process_(process), election_ticks_(election_ticks) {}

    /// `has_address`: we dial this member too.
    void on_opened(ConnectionId connection, PeerOrigin origin, bool has_address);
    /// The member, if the connection is admitted. Otherwise 0, and the frame is kept.
    /// Errors: corrupt; refused
    Result<std::uint64_t> on_frame(ConnectionId connection, const wire::Frame& frame);
    void on_closed(ConnectionId connection);
    void tick();
    /// Call it until it returns nothing.
    std::optional<Decision> next();

    /// Not empty once a peer has found that this process is a second copy. It then has no peers.
    [[nodiscard]] std::string_view why_refused() const noexcept { return why_refused_; }
    /// One for each member whose second copy has connected lately.
    [[nodiscard]] std::vector<std::string> warnings() const;

  private:
    struct Claim {
        PeerOrigin origin{};
        bool has_address = false;
        std::uint64_t opened = 0; // tick, as the next two
        std::uint64_t heard = 0;
        std::uint64_t challenge_at = 0;
        std::uint64_t process = 0; // 0 until its first frame
        std::string place{};
        bool admitted = false;
        bool copy = false;
        wire::Bytes frames{};

        [[nodiscard]] std::string name() const;
    };
    struct Member {
        std::uint64_t process = 0; // admitted last
        std::string name = "none";
        std::uint64_t copy = 0; // refused last
        std::string warning{};
        std::uint64_t warn_until = 0; // tick
    };

    Result<void> on_report(Claim& claim, const wire::Report& report);
    /// The admitted connection that was heard last, or nullptr.
    [[nodiscard]] const Claim* holder_of(std::uint64_t member) const;
    [[nodiscard]] bool same_process(const Claim& claim, const Claim& holder) const;
    std::optional<Decision> decide(Claim& claim);
    Decision admit(Claim& claim);
    Decision refuse_copy(const Claim& claim);

    std::uint64_t process_;
    std::uint64_t election_ticks_;
    std::uint64_t ticks_ = 0;
    bool changed_ = false; // since next() found nothing
    std::map<ConnectionId, Claim> claims_{};
    std::map<std::uint64_t, Member> members_{};
    std::string why_refused_{};
};

} // namespace promtact::service
