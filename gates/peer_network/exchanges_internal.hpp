// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// TCP on the idle path.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>

#include "path_internal.hpp"
#include "support/peer/session_internal.hpp"

namespace promtact::gates::peer_network {

/// The kernel's counters for the connection. Errors: those of getsockopt
Result<tcp_info> tcp_counters(const peer::Session& session);

/// Times connects and small exchanges into `path.tcp`, which keeps what an error interrupts.
/// Requires: the idle round trips are measured. Errors: those of peer::Session
Result<void> measure_exchanges(peer::Session& session, const Plan& plan, Path& path);

} // namespace promtact::gates::peer_network
