// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A rule can reset only a connection on which it sees a packet, so idle ones must send one.
#pragma once

#include <cstdint>
#include <set>

#include <promtact/netns/namespace.hpp>

namespace promtact::chaos::live {

/// Makes the peer of each TCP socket in `where` send an acknowledgement, if either end has one of
/// the ports. Port 0 stands for all. It does nothing without CAP_NET_RAW.
/// Requires: Network::watch_tcp()
void prod_connections(const netns::Namespace& where, const std::set<std::uint16_t>& ports);

} // namespace promtact::chaos::live
