// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>

#include <ifaddrs.h>
#include <netinet/in.h>

#include <promtact/base/durations.hpp>
#include <promtact/peer/listener.hpp>

#include "session_internal.hpp"

namespace promtact::gates {
namespace peer {

Result<Session> Session::open(const Peer& peer) {
    PROMTACT_TRY_ASSIGN(const Token token, parse_token(peer.token));
    PROMTACT_TRY_ASSIGN(const std::vector<Address> addresses, resolve(peer.address));
    for (std::size_t i = 0; i + 1 < addresses.size(); ++i) {
        if (Result<Session> session = greet(peer.address, addresses[i], token)) return session;
    }
    return greet(peer.address, addresses.back(), token);
}

Result<Session> Session::sibling() const {
    PROMTACT_TRY_ASSIGN(Session session, greet(name_, address_, token_));
    session.altered_ = altered_;
    return session;
}

Result<Session> Session::greet(const std::string& name, const Address& address, Token token) {
    Session session;
    session.name_ = name;
    session.address_ = address;
    session.token_ = token;
    // A random first number ties the replies to this connection.
    PROMTACT_TRY_ASSIGN(session.sent_, random_id());
    session.received_ = session.sent_;
    PROMTACT_TRY(session.connect());
    const Result<Values> welcome = session.call(Kind::hello);
    if (!welcome) {
        return session.failure(
            "no answer to our greeting; the token is wrong, or this is not a `promtact gates "
            "listen` of this version");
    }
    session.id_ = (*welcome)[0];
    session.boot_ = (*welcome)[1];
    session.lifetime_ = std::chrono::seconds(std::min<std::uint64_t>((*welcome)[2], UINT32_MAX));
    return session;
}

Result<void> Session::connect() {
    PROMTACT_TRY_ASSIGN(fd_, stream_socket(address_));
    int code = ::connect(fd(), address_.raw(), address_.size) == 0 ? 0 : errno;
    if (code == EINPROGRESS) {
        socklen_t size = sizeof code;
        if (!wait_until(fd(), POLLOUT, now() + reply_timeout) ||
            ::getsockopt(fd(), SOL_SOCKET, SO_ERROR, &code, &size) != 0)
            code = ETIMEDOUT;
    }
    if (code != 0) return failure("connect to its `promtact gates listen`", code);
    return {};
}

// To an address of its own the kernel connects from that address, or from 127.0.0.1. A secondary
// address gets the primary one as its source, and is known only by the interface that has it.
Result<void> Session::require_remote() const {
    const auto host_of = [](const Address& address) {
        return split_address(address.text()).value_or({}).host;
    };
    const std::string host = host_of(address_);
    Address local;
    if (::getsockname(fd(), local.raw(), &local.size) != 0) return failure("getsockname", errno);
    bool own = host == host_of(local) || host.starts_with("127.");
    if (ifaddrs* list = nullptr; !own && on_this_host() && ::getifaddrs(&list) == 0) {
        for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
            if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
            local.size = sizeof(sockaddr_in);
            std::memcpy(&local.storage, one->ifa_addr, local.size);
            own = own || host == host_of(local);
        }
        ::freeifaddrs(list);
    }
    if (!own) return {};
    return Error{
        Errc::invalid_argument, 0,
        name_ + ": the address is this host's own, so no network is crossed; give --peer only the "
                "other members"};
}

Result<void> Session::send(Kind kind, const Values& values) {
    const Frame frame =
        encode({.kind = kind, .session = id_, .number = ++sent_, .values = values}, token_);
    const Time deadline = now() + reply_timeout;
    for (std::span<const std::byte> rest = frame; !rest.empty();) {
        const ssize_t sent = ::send(fd(), rest.data(), rest.size(), MSG_NOSIGNAL);
        if (sent >= 0) {
            rest = rest.subspan(static_cast<std::size_t>(sent));
        } else if (try_again() && now() < deadline) {
            static_cast<void>(wait_until(fd(), POLLOUT, deadline));
        } else {
            return failure("send to the listener", errno);
        }
    }
    return {};
}

Result<std::optional<Message>> Session::receive(Time deadline) {
    while (filled_ < message_bytes) {
        const ssize_t got = ::recv(fd(), frame_.data() + filled_, message_bytes - filled_, 0);
        if (got > 0) {
            filled_ += static_cast<std::size_t>(got);
        } else if (got == 0 || !try_again()) {
            return failure("the listener closed the connection");
        } else if (now() >= deadline || !wait_until(fd(), POLLIN, deadline)) {
            return std::optional<Message>();
        }
    }
    filled_ = 0;
    const std::optional<Message> reply = decode(frame_, token_);
    if (!reply || (reply->kind == Kind::altered && reply->session == id_)) {
        ++(reply ? altered_->tcp_out : altered_->tcp_back);
        return Error{Errc::corrupt, 0, name_ + ": the path altered bytes of a TCP connection"};
    }
    if (!reply->reply || reply->session != id_ || reply->number != ++received_)
        return failure("an invalid reply");
    return reply;
}

Result<Values> Session::call(Kind kind, const Values& values) {
    PROMTACT_TRY(send(kind, values));
    for (const Time deadline = now() + reply_timeout; now() < deadline;) {
        PROMTACT_TRY_ASSIGN(const std::optional<Message> reply, receive(deadline));
        if (reply && reply->number == sent_) return reply->values;
    }
    return failure("no reply within " + format_duration(reply_timeout));
}

} // namespace peer

Result<void> check_peer(const Peer& peer) {
    PROMTACT_TRY_ASSIGN(const peer::HostPort split, peer::split_address(peer.address));
    if (split.port == 0) return Error{Errc::invalid_argument, 0, "a peer's port cannot be 0"};
    PROMTACT_TRY(peer::parse_token(peer.token));
    return {};
}

} // namespace promtact::gates
