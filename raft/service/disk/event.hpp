// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <cstdint>

namespace promtact::service {

/// What a replica tells its Host besides logging it, so that no observer has to read log lines.
enum class Event : std::uint8_t {
    refused_as_copy,
    rolled_back,
    file_lost,
    store_rebuilt,
    slow_leader,
    snapshot_damaged,
    snapshot_rejected,
    snapshot_abandoned,
    snapshot_stored, // written or installed
    state_replaced,  // by a peer's, because it differed
};

} // namespace promtact::service
