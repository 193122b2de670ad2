// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member needs before its first message: the peer's name and the system's ports.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/gates/profile.hpp>

namespace promtact::gates::peer_network {

/// The slowest of a few lookups of a peer's name; nothing for a numeric address.
std::optional<std::uint64_t> time_lookups(const std::string& address);

/// The required ports. With the system's own, also that of its clients; with none, its members'.
std::vector<std::uint16_t> ports_to_try(const Profile& profile);

/// Connects once to each port on the listener's host, and sends no data. A port is blocked unless
/// it accepts or resets the connection, so no server needs to run. Errors: those of socket()
Result<std::vector<std::uint16_t>>
find_blocked_ports(const std::string& listener, std::span<const std::uint16_t> ports);

} // namespace promtact::gates::peer_network
