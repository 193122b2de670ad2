// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// An episode is a fault at some moment, the faults that follow it, and the time to recover.
#pragma once

#include "moments_internal.hpp"

namespace promtact::chaos {

/// What drawing knows about the cluster.
struct DrawContext {
    const ScenarioFile& file;
    const std::vector<Kind>& kinds;
    const std::vector<Position>& positions;
    const Observations& seen;
    Pace pace;
    Dice& dice;
};

/// Rounds to whole milliseconds, and at least 1.
std::uint64_t whole_ms(std::uint64_t ns);
/// The item has no times yet. Requires: for a port, one of the position's group is known
Item draw_item(const DrawContext& context, const FaultChoice& choice, std::vector<NodeId> nodes);

/// Where a fault begins at a file call. `later`, the server has gone on to rely on the call.
enum class CallSide : std::uint8_t { after, before, later };

struct Episode {
    const Moment* moment = nullptr;
    std::optional<Prelude> prelude{}; // that brings the moment about
    std::uint64_t period_ns = 0;      // of a moment that comes by itself
    CallSide side = CallSide::after;
    FaultChoice first{};
    std::vector<FaultChoice> seconds{};
    /// The kind `quiet`, if the writes stop for the recovery. They could repair or hide damage.
    std::optional<std::size_t> quiet{};
    std::uint64_t times = 1;

    [[nodiscard]] std::size_t faults() const { return seconds.size() + (prelude ? 2 : 1); }
};

/// Appends the items of an episode that begins at that step.
void lay_out(
    const DrawContext& context, const Episode& episode, std::uint64_t step,
    std::vector<Item>& items);

} // namespace promtact::chaos
