// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The network adapters that this host's traffic to its peers would use. Nothing is sent.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/gates/gate.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "support/peer/socket_internal.hpp"

namespace promtact::gates::hardware_health {

struct Route {
    std::string interface {};
    std::vector<std::uint8_t> destination{}; // 4 or 16 bytes
    std::size_t prefix_bits = 0;
    std::uint32_t metric = 0;
};
/// A line of /proc/net/route or /proc/net/ipv6_route. Nothing if it is no usable route.
std::optional<Route> parse_route(const std::string& line);

struct Link {
    std::string name{};
    std::uint64_t megabits = 0; // per second
    bool half_duplex = false;
    bool dead = false; // a member of a bond that has no link
};

/// Leaves out a name that does not resolve, which peer_network reports.
std::vector<peer::Address> addresses_of(std::span<const Peer> peers);

/// The adapters that report a speed or are dead, on the routes to the peers, or else on the
/// default route. It looks below bonds, bridges and VLANs.
std::vector<Link> read_links(std::span<const peer::Address> peers, const SystemRoots& roots = {});

/// The interfaces on the same routes that have lost their carrier since `before` was read.
CarrierLosses carrier_losses_since(
    const CarrierLosses& before, std::span<const peer::Address> peers,
    const SystemRoots& roots = {});

} // namespace promtact::gates::hardware_health
