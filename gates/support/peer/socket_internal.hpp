// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Addresses and non-blocking sockets, IPv4 and IPv6.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <poll.h>
#include <sys/socket.h>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::gates::peer {

using Time = std::chrono::steady_clock::time_point;
inline Time now() {
    return std::chrono::steady_clock::now();
}

inline constexpr std::uint16_t default_port = 7420;

struct HostPort {
    std::string host{};
    std::uint16_t port = default_port;
};

/// HOST, HOST:PORT, an IPv6 address, or one in brackets with a port. Errors: invalid_argument
Result<HostPort> split_address(std::string_view text);

struct Address {
    sockaddr_storage storage{};
    socklen_t size = sizeof(sockaddr_storage);

    [[nodiscard]] sockaddr* raw() { return reinterpret_cast<sockaddr*>(&storage); }
    [[nodiscard]] const sockaddr* raw() const {
        return reinterpret_cast<const sockaddr*>(&storage);
    }
    [[nodiscard]] bool is_ipv6() const { return storage.ss_family == AF_INET6; }
    /// False for wildcard, multicast, broadcast and IPv4-mapped addresses.
    [[nodiscard]] bool is_one_host() const;
    /// Numeric, in a form that split_address() reads.
    [[nodiscard]] std::string text() const;
};

/// At least one address. Errors: invalid_argument; not_found for an unknown name
Result<std::vector<Address>> resolve(std::string_view text);

/// A TCP socket without Nagle's algorithm.
Result<UniqueFd> stream_socket(const Address& address);
/// A UDP socket that never fragments, and sends what its interface allows whatever ICMP has said.
Result<UniqueFd> datagram_socket(const Address& address);
/// The kernel's MTU for the route of a connected socket; 0 if it has none.
std::uint64_t route_mtu(int socket, const Address& address);
/// Waits until one of the descriptors is ready. False after the deadline or a signal.
bool wait_until(std::span<pollfd> polled, Time deadline);
bool wait_until(int socket, short events, Time deadline);
/// Whether errno only says that the call should be repeated later.
bool try_again();

} // namespace promtact::gates::peer
