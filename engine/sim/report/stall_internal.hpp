// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The requests that a run with a missed liveness bound has left without success.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "timeline_internal.hpp"

namespace promtact::sim {

/// The bound that stopped the run; nullptr if none did.
const PropertyCount* missed_bound(const RunReport& report);

/// Lifetime: that of the timeline.
struct StalledRequest {
    const ClientSpan* span = nullptr;
    std::size_t moment = 0; // at which it was first sent
};

struct Stall {
    /// Oldest first, those that have waited unusually long, or else those that keep failing. None
    /// is followed by a success of the same kind and key on its node.
    std::vector<StalledRequest> requests{};
    bool waiting = false;         // they have no answer
    bool owed_to_clients = false; // there are some, and the bound depends on the workload
};
inline constexpr std::size_t stalled_requests_shown = 4;

Stall stall_of(const Timeline& timeline);
/// "step 51  client 1 -> node 1  read k1: no answer for 150 steps", for the oldest few.
std::vector<std::string> stall_lines(const Timeline& timeline, const Stall& stall);
/// Those lines as a section of a report, after an empty line; empty if there are none.
std::string stall_text(const Timeline& timeline, const Stall& stall);

/// Whether the stall outlasts the clients' timeouts, unlike one request that was dropped: in the
/// rest of the timeline, a stalled request is sent again, and none of them ever succeeds.
bool is_lasting(const Timeline& timeline, const Stall& stall);

} // namespace promtact::sim
