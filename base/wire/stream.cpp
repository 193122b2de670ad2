// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <utility>

#include <poll.h>
#include <sys/socket.h>

#include <promtact/wire/identity.hpp>
#include <promtact/wire/lookup.hpp>
#include <promtact/wire/sockets.hpp>
#include <promtact/wire/stream.hpp>

namespace promtact::wire {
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
    PROMTACT_TRY_ASSIGN(const Address parsed, parse_address(address));
    auto lookup = look_up(parsed.host);
    if (lookup.wait_until(deadline) != std::future_status::ready)
        return Error::from_errno(ETIMEDOUT, "resolve " + address);
    Addresses hosts = lookup.get();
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

Result<Stream> Stream::open(
    const std::string& address, Deadline deadline, const std::optional<TlsContext>& tls,
    std::chrono::nanoseconds silence_max, std::size_t first_host) {
    PROMTACT_TRY_ASSIGN(UniqueFd socket, dial(address, deadline, silence_max, first_host));
    Stream connection(address, std::move(socket));
    if (tls) {
        PROMTACT_TRY(connection.start_tls(*tls, TlsSession::Side::connect));
        while (!connection.tls_->established())
            PROMTACT_TRY(connection.pump(deadline));
        PROMTACT_TRY(connection.flush());
    }
    return connection;
}

Result<void> Stream::start_tls(const TlsContext& context, TlsSession::Side side) {
    awaits_client_ = side == TlsSession::Side::accept;
    return tls_.emplace(context, side).receive({}, input_, encrypted_);
}

Result<bool> Stream::flush() {
    if (tls_ && tls_->established() && !output_.empty()) {
        PROMTACT_TRY(tls_->send(output_, encrypted_));
        output_.clear();
    }
    Bytes& pending = tls_ ? encrypted_ : output_;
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

Result<void> Stream::read() {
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
    // OpenSSL would take a plain frame for the start of a long record, and wait for the rest.
    if (std::exchange(awaits_client_, false) && chunk[0] != std::byte{0x16})
        return Error{Errc::denied, 0, "this port requires TLS"};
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

Result<void> Stream::pump(Deadline deadline) {
    PROMTACT_TRY_ASSIGN(const bool flushed, flush());
    if (!await_socket(fd(), flushed ? POLLIN : POLLIN | POLLOUT, deadline))
        return Error::from_errno(ETIMEDOUT, "wait for " + address_);
    return read();
}

} // namespace promtact::wire
