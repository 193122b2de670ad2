// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <memory>
#include <system_error>
#include <vector>

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <promtact/base/assert.hpp>
#include <promtact/wire/identity.hpp>
#include <promtact/wire/lookup.hpp>
#include <promtact/wire/sockets.hpp>

namespace promtact::wire {
namespace {

constexpr std::chrono::nanoseconds head_start_max = std::chrono::milliseconds(100);

struct Handshake {
    UniqueFd socket{};
    std::string host{};
    Deadline limit{};
};

/// Makes a socket, and calls bind() or connect() on it.
Result<UniqueFd> attach_socket(
    const std::string& host, std::uint16_t port, int (*attach)(int, const sockaddr*, socklen_t)) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    addrinfo* to = nullptr;
    if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &to) != 0)
        return Error::from_errno(EADDRNOTAVAIL, host);
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(to, ::freeaddrinfo);
    UniqueFd socket(::socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket) return Error::from_errno(errno, host);
    const int on = 1;
    ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // An ephemeral port may be one that a stopped server on this host will want to listen on.
    ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (attach(socket.get(), to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS)
        return Error::from_errno(errno, host);
    return socket;
}

/// Waits until a handshake ends or reaches its limit, or until `wake`. Returns for each of them 0,
/// an errno, or EINPROGRESS.
std::vector<int> await_handshakes(const std::vector<Handshake>& pending, Deadline wake) {
    std::vector<pollfd> entries;
    entries.reserve(pending.size());
    for (const Handshake& one : pending) {
        entries.push_back({one.socket.get(), POLLOUT, 0});
        wake = std::min(wake, one.limit);
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(wake - after({})).count();
    ::poll(
        entries.data(), entries.size(),
        static_cast<int>(std::clamp<std::int64_t>(left, 0, 60'000)));
    std::vector<int> results(pending.size(), EINPROGRESS);
    for (std::size_t n = 0; n < pending.size(); ++n) {
        socklen_t size = sizeof(int);
        if (entries[n].revents == 0) {
            if (expired(pending[n].limit)) results[n] = ETIMEDOUT;
        } else if (::getsockopt(entries[n].fd, SOL_SOCKET, SO_ERROR, &results[n], &size) != 0) {
            results[n] = errno;
        }
    }
    return results;
}

} // namespace

Result<Listening>
listen_on(const std::string& address, const std::string& bind, bool beyond_loopback) {
    PROMTACT_TRY_ASSIGN(const Address parsed, parse_address(address));
    const auto failure = [&address](const std::string& why) {
        return Error{Errc::invalid_argument, 0, "cannot listen on " + address + ": " + why};
    };
    const Addresses hosts = look_up(bind.empty() ? parsed.host : bind).get();
    if (!hosts) return failure(hosts.error().context);
    int error = 0;
    for (const std::string& host : *hosts) {
        if (!beyond_loopback && !Address{host}.is_loopback()) {
            return Error{
                Errc::invalid_argument, 0,
                "listening on " + address + " beyond loopback needs TLS or \"insecure\""};
        }
        Result<UniqueFd> socket = attach_socket(host, parsed.port, ::bind);
        if (socket && ::listen(socket->get(), SOMAXCONN) == 0)
            return Listening{*std::move(socket), host};
        error = socket ? errno : socket.error().sys_errno;
        if (error == EADDRINUSE) break;
    }
    return failure(std::generic_category().message(error));
}

Result<UniqueFd> begin_connect(const std::string& host, std::uint16_t port) {
    return attach_socket(host, port, ::connect);
}

Result<UniqueFd> connect_to_any(
    std::span<const std::string> hosts, std::uint16_t port, Deadline deadline,
    std::chrono::nanoseconds silence_max) {
    PROMTACT_ASSERT(!hosts.empty());
    const auto head_start = std::min(head_start_max, (deadline - after({})) / std::ssize(hosts));
    std::vector<Handshake> pending;
    Error failure;
    Deadline next{};
    while (!hosts.empty() || !pending.empty()) {
        if (!hosts.empty() && (pending.empty() || expired(next))) {
            const std::string& host = hosts.front();
            hosts = hosts.subspan(1);
            Result<UniqueFd> socket = begin_connect(host, port);
            if (!socket) {
                failure = socket.error();
                continue;
            }
            pending.push_back({std::move(*socket), host, std::min(deadline, after(silence_max))});
            next = after(head_start);
        }
        const std::vector<int> results = await_handshakes(pending, hosts.empty() ? deadline : next);
        std::vector<Handshake> unanswered;
        for (std::size_t n = 0; n < pending.size(); ++n) {
            if (results[n] == 0) return std::move(pending[n].socket);
            if (results[n] == EINPROGRESS) {
                unanswered.push_back(std::move(pending[n]));
            } else {
                failure = Error::from_errno(results[n], pending[n].host);
            }
        }
        pending = std::move(unanswered);
    }
    return failure;
}

} // namespace promtact::wire
