// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <poll.h>
#include <sys/socket.h>

#include <promtact/client/connection.hpp>
#include <promtact/wire/lookup.hpp>

#include "dial.hpp"

namespace promtact::client {
namespace {

// False if the deadline passes first.
bool await_socket(int fd, short events, Deadline deadline) {
    for (;;) {
        const auto left =
            std::chrono::ceil<std::chrono::milliseconds>(deadline - after({})).count();
        if (left <= 0) return false;
        pollfd entry{fd, events, 0};
        if (::poll(&entry, 1, static_cast<int>(std::min<std::int64_t>(left, 60'000))) > 0)
            return true;
    }
}

Result<UniqueFd> dial(
    const std::string& address, Deadline deadline, std::chrono::nanoseconds silence_max,
    std::size_t first_host) {
    PROMTACT_TRY_ASSIGN(const wire::Address parsed, wire::parse_address(address));
    auto lookup = wire::look_up(parsed.host);
    if (lookup.wait_until(deadline) != std::future_status::ready)
        return Error::from_errno(ETIMEDOUT, "resolve " + address);
    wire::Addresses hosts = lookup.get();
    if (!hosts)
        return Error{Errc::not_found, 0, "resolve " + address + ": " + hosts.error().context};
    const auto first = static_cast<std::ptrdiff_t>(first_host % hosts->size());
    std::rotate(hosts->begin(), hosts->begin() + first, hosts->end());
    Result<UniqueFd> socket = connect_to_any(*hosts, parsed.port, deadline, silence_max);
    if (socket) return socket;
    const std::string& host = socket.error().context;
    const std::string resolved = host == parsed.host ? "" : " (" + host + ")";
    return Error::from_errno(socket.error().sys_errno, "connect to " + address + resolved);
}

} // namespace

Result<Connection> Connection::open(
    const std::string& address, Deadline deadline, const std::optional<wire::TlsContext>& tls,
    std::chrono::nanoseconds silence_max, std::size_t first_host) {
    PROMTACT_TRY_ASSIGN(UniqueFd socket, dial(address, deadline, silence_max, first_host));
    Connection connection(address, std::move(socket));
    if (tls) {
        auto& session = connection.tls_.emplace(*tls, wire::TlsSession::Side::connect);
        PROMTACT_TRY(session.receive({}, connection.input_, connection.encrypted_));
        while (!session.established())
            PROMTACT_TRY(connection.pump(deadline));
        PROMTACT_TRY(connection.flush());
    }
    return connection;
}

Result<bool> Connection::flush() {
    if (tls_ && !output_.empty()) {
        PROMTACT_TRY(tls_->send(output_, encrypted_));
        output_.clear();
    }
    wire::Bytes& pending = tls_ ? encrypted_ : output_;
    if (pending.empty()) return true;
    const ssize_t sent = ::send(fd(), pending.data(), pending.size(), MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN) {
        Error error = Error::from_errno(errno, "send to " + address_);
        if (!tls_) return error;
        const Result<void> alert = read(); // the server may have said why it closed
        return !alert && tls_->certificate_refused() ? alert.error() : error;
    }
    if (sent > 0) pending.erase(pending.begin(), pending.begin() + sent);
    return pending.empty();
}

Result<void> Connection::read() {
    std::array<std::byte, 65536> chunk; // not zeroed: this runs for every response
    const ssize_t got = ::recv(fd(), chunk.data(), chunk.size(), 0);
    if (got < 0 && errno == EAGAIN) return {};
    if (got <= 0) return Error::from_errno(got == 0 ? ECONNRESET : errno, "read from " + address_);
    input_.erase(input_.begin(), input_.begin() + static_cast<std::ptrdiff_t>(consumed_));
    consumed_ = 0;
    if (!tls_) {
        input_.insert(input_.end(), chunk.begin(), chunk.begin() + got);
        return {};
    }
    const std::size_t before = input_.size();
    const Result<void> decrypted =
        tls_->receive({chunk.data(), static_cast<std::size_t>(got)}, input_, encrypted_);
    if (decrypted) return {};
    const Errc code = decrypted.error().code;
    if (code == Errc::cancelled && input_.size() > before) return {}; // a last response
    if (!tls_->established()) // the alert lets the server log why we left
        static_cast<void>(::send(fd(), encrypted_.data(), encrypted_.size(), MSG_NOSIGNAL));
    return Error{
        tls_->certificate_refused() ? Errc::refused : code, 0,
        address_ + ": " + decrypted.error().context};
}

Result<void> Connection::pump(Deadline deadline) {
    PROMTACT_TRY_ASSIGN(const bool flushed, flush());
    if (!await_socket(fd(), flushed ? POLLIN : POLLIN | POLLOUT, deadline))
        return Error::from_errno(ETIMEDOUT, "wait for " + address_);
    return read();
}

Result<std::optional<wire::Response>> Connection::next() {
    PROMTACT_TRY_ASSIGN(const auto frame, wire::parse_frame(input()));
    if (!frame) return std::optional<wire::Response>{};
    if (frame->kind != wire::FrameKind::response)
        return Error{Errc::format, 0, address_ + " is not a client port"};
    PROMTACT_TRY_ASSIGN(wire::Response response, wire::decode_response(frame->payload));
    consume(frame->size());
    return std::optional(std::move(response));
}

Result<wire::Response> Connection::receive(Deadline deadline) {
    for (;;) {
        PROMTACT_TRY_ASSIGN(auto response, next());
        if (response) return std::move(*response);
        PROMTACT_TRY(pump(deadline));
    }
}

Result<wire::Response> Connection::call(const wire::Request& request, Deadline deadline) {
    send(request);
    PROMTACT_TRY_ASSIGN(wire::Response response, receive(deadline));
    if (response.id == request.id) return response;
    if (response.id != 0) return Error{Errc::format, 0, address_ + " answered another request"};
    return Error{Errc::refused, 0, address_ + " rejected the connection: " + response.message};
}

} // namespace promtact::client
