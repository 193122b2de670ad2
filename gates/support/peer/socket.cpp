// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "socket_internal.hpp"

namespace promtact::gates::peer {
namespace {

Result<UniqueFd> open_socket(const Address& address, int type) {
    UniqueFd fd(::socket(address.storage.ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd) return Error::from_errno(errno, "create a socket for " + address.text());
    return fd;
}

bool set_option(const UniqueFd& fd, int level, int name, int value) {
    return ::setsockopt(fd.get(), level, name, &value, sizeof value) == 0;
}

bool is_host_character(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view(".-_:%").find(c) != std::string_view::npos;
}

} // namespace

Result<HostPort> split_address(std::string_view text) {
    const auto malformed = [text](std::string_view why) {
        return Error{
            Errc::invalid_argument, 0, "\"" + std::string(text) + "\" " + std::string(why)};
    };
    std::string_view host = text;
    std::string_view rest;
    if (const auto end = text.find(']'); text.starts_with('[') && end != std::string_view::npos) {
        host = text.substr(1, end - 1);
        rest = text.substr(end + 1);
    } else if (std::ranges::count(text, ':') == 1) {
        host = text.substr(0, text.find(':'));
        rest = text.substr(host.size());
    }
    if (host.empty() || host.size() > 253 || !std::ranges::all_of(host, is_host_character))
        return malformed("is not HOST, HOST:PORT or [IPv6]:PORT");
    HostPort split{.host = std::string(host)};
    if (rest.empty()) return split;
    const char* const end = rest.data() + rest.size();
    const auto parsed = std::from_chars(rest.data() + 1, end, split.port);
    if (rest.front() != ':' || parsed.ec != std::errc{} || parsed.ptr != end)
        return malformed("has no port from 0 to 65535 after its host");
    return split;
}

bool Address::is_one_host() const {
    if (is_ipv6()) {
        sockaddr_in6 six{};
        std::memcpy(&six, &storage, sizeof six);
        return !IN6_IS_ADDR_UNSPECIFIED(&six.sin6_addr) && !IN6_IS_ADDR_MULTICAST(&six.sin6_addr) &&
               !IN6_IS_ADDR_V4MAPPED(&six.sin6_addr);
    }
    sockaddr_in four{};
    std::memcpy(&four, &storage, sizeof four);
    const std::uint32_t number = ntohl(four.sin_addr.s_addr);
    return number != INADDR_ANY && number != INADDR_BROADCAST && !IN_MULTICAST(number);
}

std::string Address::text() const {
    std::array<char, NI_MAXHOST> host{};
    std::array<char, NI_MAXSERV> port{};
    if (::getnameinfo(
            raw(), size, host.data(), NI_MAXHOST, port.data(), NI_MAXSERV,
            NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return "an unknown address";
    const std::string name = host.data();
    return (is_ipv6() ? "[" + name + "]" : name) + ":" + port.data();
}

Result<std::vector<Address>> resolve(std::string_view text) {
    PROMTACT_TRY_ASSIGN(const HostPort split, split_address(text));
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV;
    addrinfo* found = nullptr;
    const int code =
        ::getaddrinfo(split.host.c_str(), std::to_string(split.port).c_str(), &hints, &found);
    if (code != 0)
        return Error{Errc::not_found, 0, "resolve " + split.host + ": " + ::gai_strerror(code)};
    std::vector<Address> addresses;
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
        Address address{.size = one->ai_addrlen};
        std::memcpy(&address.storage, one->ai_addr, one->ai_addrlen);
        if (address.is_one_host()) addresses.push_back(address);
    }
    ::freeaddrinfo(found);
    if (!addresses.empty()) return addresses;
    return Error{
        Errc::invalid_argument, 0,
        split.host + " is a wildcard, multicast or IPv4-mapped address; give that of one host"};
}

Result<UniqueFd> stream_socket(const Address& address) {
    PROMTACT_TRY_ASSIGN(UniqueFd fd, open_socket(address, SOCK_STREAM));
    if (!set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1) ||
        !set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1))
        return Error::from_errno(errno, "configure a TCP socket");
    return fd;
}

Result<UniqueFd> datagram_socket(const Address& address) {
    PROMTACT_TRY_ASSIGN(UniqueFd fd, open_socket(address, SOCK_DGRAM));
    const bool unfragmented =
        address.is_ipv6() ? set_option(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE) &&
                                set_option(fd, IPPROTO_IPV6, IPV6_DONTFRAG, 1)
                          : set_option(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE);
    if (!unfragmented || !set_option(fd, SOL_SOCKET, SO_RCVBUF, 1 << 20))
        return Error::from_errno(errno, "configure a UDP socket");
    return fd;
}

std::uint64_t route_mtu(int socket, const Address& address) {
    int mtu = 0;
    socklen_t size = sizeof mtu;
    const int code = address.is_ipv6() ? ::getsockopt(socket, IPPROTO_IPV6, IPV6_MTU, &mtu, &size)
                                       : ::getsockopt(socket, IPPROTO_IP, IP_MTU, &mtu, &size);
    return code == 0 ? static_cast<std::uint64_t>(mtu) : 0;
}

bool wait_until(std::span<pollfd> polled, Time deadline) {
    const std::int64_t ns =
        std::max<std::int64_t>(std::chrono::nanoseconds(deadline - now()).count(), 0);
    const timespec timeout{.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
    return ::ppoll(polled.data(), polled.size(), &timeout, nullptr) > 0;
}

bool wait_until(int socket, short events, Time deadline) {
    pollfd polled{socket, events, 0};
    return wait_until({&polled, 1}, deadline);
}

bool try_again() {
    return errno == EAGAIN || errno == EINTR;
}

} // namespace promtact::gates::peer
