// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>

#include <arpa/inet.h>
#include <netinet/in.h>

#include "reach_internal.hpp"
#include "support/peer/socket_internal.hpp"

namespace promtact::gates::peer_network {
namespace {

constexpr std::chrono::seconds port_wait{8}; // for at least 4 SYNs

// A firewall's "port unreachable" gives ECONNREFUSED as a reset does, but it is also queued.
bool reached_the_host(const UniqueFd& socket, peer::Time deadline) {
    int code = 0;
    socklen_t size = sizeof code;
    if (!socket || !peer::wait_until(socket.get(), POLLOUT, deadline) ||
        ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &code, &size) != 0)
        return false;
    msghdr icmp{};
    if (code == ECONNREFUSED) return ::recvmsg(socket.get(), &icmp, MSG_ERRQUEUE) < 0;
    return code == 0 || code == ECONNRESET || code == EPIPE;
}

} // namespace

std::optional<std::uint64_t> time_lookups(const std::string& address) {
    const std::string host = peer::split_address(address).value_or({}).host;
    in_addr numeric{};
    if (host.find(':') != std::string::npos || ::inet_aton(host.c_str(), &numeric) != 0)
        return std::nullopt;
    std::chrono::nanoseconds slowest{};
    for (int i = 0; i < 6 && slowest < std::chrono::seconds{1}; ++i) {
        const peer::Time began = peer::now();
        static_cast<void>(peer::resolve(address).has_value()); // connecting reports a failure
        slowest = std::max<std::chrono::nanoseconds>(slowest, peer::now() - began);
    }
    return static_cast<std::uint64_t>(slowest.count());
}

std::vector<std::uint16_t> ports_to_try(const Profile& profile) {
    std::vector<std::uint16_t> ports = profile_for(profile.requirements()).ports;
    if (profile.ports.empty()) return ports;
    if (profile.ports != ports) return profile.ports;
    if (profile.requirements().client_port != 0)
        ports.push_back(profile.requirements().client_port);
    return ports;
}

Result<std::vector<std::uint16_t>>
find_blocked_ports(const std::string& listener, std::span<const std::uint16_t> ports) {
    const std::string host = listener.substr(0, listener.rfind(':') + 1);
    std::vector<UniqueFd> sockets;
    for (const std::uint16_t port : ports) {
        PROMTACT_TRY_ASSIGN(const auto addresses, peer::resolve(host + std::to_string(port)));
        const peer::Address& address = addresses.front();
        PROMTACT_TRY_ASSIGN(UniqueFd socket, peer::stream_socket(address));
        const int on = 1;
        const bool six = address.is_ipv6();
        if (::setsockopt(
                socket.get(), six ? SOL_IPV6 : SOL_IP, six ? IPV6_RECVERR : IP_RECVERR, &on,
                sizeof on) != 0)
            return Error::from_errno(errno, "ask for ICMP errors");
        if (::connect(socket.get(), address.raw(), address.size) != 0 && errno != EINPROGRESS)
            socket.reset(); // by a rule of this host
        sockets.push_back(std::move(socket));
    }
    const peer::Time deadline = peer::now() + port_wait;
    std::vector<std::uint16_t> blocked;
    for (std::size_t i = 0; i < ports.size(); ++i)
        if (!reached_the_host(sockets[i], deadline)) blocked.push_back(ports[i]);
    return blocked;
}

} // namespace promtact::gates::peer_network
