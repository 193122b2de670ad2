// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The positions in a cluster at which a fault can be aimed, such as the leader of one role.
#pragma once

#include <promtact/chaos/run.hpp>

#include "dice_internal.hpp"
#include "kinds_internal.hpp"

namespace promtact::chaos {

enum class Rank : std::uint8_t { leader, follower, any, all };

struct Position {
    std::size_t group = 0;       // a role; without roles, the nodes that run one program
    std::string role{};          // empty for the main one
    std::vector<NodeId> nodes{}; // of the group
    bool led = false;            // its leader is reported; otherwise its first node stands for it
    Rank rank = Rank::any;
    std::uint64_t weight = 1;

    /// As a fault names it.
    [[nodiscard]] std::vector<NodeId> draw(Dice& dice) const;
};

/// The first is the leader of the main role.
std::vector<Position> positions_of(const Plan& plan);
/// The position that a node had just before that time of a run. A spare counts as a follower.
std::size_t position_at(
    const std::vector<Position>& positions, const Report& report, std::uint32_t node,
    std::uint64_t time_ns);

} // namespace promtact::chaos
