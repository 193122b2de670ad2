// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The failure detector. It knows only its clocks and the pings of its 2 peers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include <promtact/raft/ids.hpp>

#include "bug_internal.hpp"
#include "link_internal.hpp"

namespace promtact::subject {

struct Peer {
    in_addr address{};
    Link link{}; // outbound; the peer answers on its own
    std::uint32_t incarnation = 0;
    std::optional<Millis> heard{};
    std::uint64_t stamp = 0; // its clock in its last ping
    Millis round_trip{};
    bool silent = false;
    bool hears_us = true;
    bool hears_all = true;
    std::optional<Observation> reset{}; // until a ping shows that the peer did not just exit
};

class Detector {
  public:
    Detector(raft::NodeId id, std::uint32_t incarnation, Bug& bug)
        : id_(id), incarnation_(incarnation), bug_(bug) {}

    void on_ping(std::span<const std::byte> datagram, Millis now);
    /// Reports faults to the bug, pings the peers and reconnects. `late` is how long the tick was
    /// overdue.
    void on_tick(const UniqueFd& socket, Situation situation, Millis now, Millis late);

    std::map<raft::NodeId, Peer> peers{};

  private:
    void check_network(Millis now);
    void check_clock(Situation situation);
    void track(Fault fault, bool holds, Millis onset, Millis now);
    [[nodiscard]] Situation situation_at(Millis time) const;

    raft::NodeId id_;
    std::uint32_t incarnation_;
    Bug& bug_;
    std::map<Millis, Situation> recent_{};
    std::map<Fault, Observation> ongoing_{};
    std::optional<Millis> awake_since_{};
    std::optional<Millis> clock_offset_{};
};

} // namespace promtact::subject
