// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The key-value service as a protocol of the simulator. Manual: raft/service/sim/README.md.
#pragma once

#include <promtact/sim/session.hpp>

namespace promtact::service_sim {

/// The protocol "service". A run replaces the process's log sink and restores the default one.
sim::Protocol protocol();

} // namespace promtact::service_sim
