// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Moving bytes on one connection: TLS, framing and flow control.
#include <algorithm>

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/codec.hpp>

#include "net/server.hpp"

namespace promtact::service {
namespace {

constexpr std::size_t small_buffer_bytes = 1024;
constexpr std::size_t member_buffer_bytes = 256 << 10;
constexpr std::size_t handshake_bytes = 96 << 10; // roughly what OpenSSL holds meanwhile
constexpr std::size_t client_backlog_max = std::size_t{4} << 20;
constexpr std::size_t hello_bytes_max = 128 << 10;
constexpr unsigned reports_per_second = 5;

/// By default the kernel takes over 2 hours to notice that an idle client's host is gone.
void probe_idle_connection(int fd) {
    for (const auto& [option, value] :
         {std::pair{TCP_KEEPIDLE, 60}, {TCP_KEEPINTVL, 10}, {TCP_KEEPCNT, 6}})
        ::setsockopt(fd, IPPROTO_TCP, option, &value, sizeof value);
}

bool is_administration(wire::Op op) {
    using wire::Op;
    return op == Op::member_add || op == Op::member_promote || op == Op::member_remove ||
           op == Op::transfer || op == Op::backup || op == Op::accept_loss;
}

} // namespace

ConnectionRef Server::add(Socket socket, Port port) {
    auto c = std::make_shared<Connection>(std::move(socket)); // shared: see ConnectionRef
    c->id = ++last_id_;
    c->port = port;
    c->progress = now_;
    connections_.emplace(c->id, c);
    ++stats_.connections;
    if (port == Port::client) ++clients_;
    return c;
}

void Server::start(const ConnectionRef& c) {
    std::error_code error;
    c->socket.non_blocking(true, error);
    if (!error) c->socket.set_option(Tcp::no_delay(true), error);
    if (!error) c->socket.set_option(Socket::keep_alive(true), error);
    if (error) return close(c, error.message());
    probe_idle_connection(c->socket.native_handle());
    read(c);
}

void Server::read(const ConnectionRef& c) {
    if (c->reading || c->ending || c->closed) return;
    if (c->port == Port::client && c->backlog() > client_backlog_max) return; // write() resumes
    c->reading = true;
    if (enter_ring(*c)) return;
    c->landing.resize(c->is_member() ? member_buffer_bytes : small_buffer_bytes);
    c->socket.async_read_some(
        asio::buffer(c->landing), [this, c](std::error_code error, std::size_t count) {
            if (!error && !c->is_member()) return readable_.push_back({c, count});
            if (c->closed) return;
            if (!error) return on_read(c, count);
            if (error != asio::error::eof) return close(c, error.message());
            if (c->port != Port::client) return close(c, "closed by the other side");
            c->ending = true; // a client may shut down its side and still read the responses
            queue(c);
        });
}

void Server::on_read(const ConnectionRef& c, std::size_t count) {
    c->reading = false;
    c->received = true;
    c->short_reads = count < c->landing.size() ? c->short_reads + 1 : 0;
    if (c->member != 0 || (c->input.empty() && !c->blocked && !c->handshaking()))
        c->progress = now_;
    receive(c, std::span(c->landing).first(count));
    // Go on through a large frame, so that few are partly buffered at a time. A stream of small
    // frames gets one more read and then waits for its next turn.
    for (bool more = count == c->landing.size(); more && !c->ending && !c->closed;) {
        std::error_code error; // the next asynchronous read sees the end of the stream too
        count = c->socket.read_some(asio::buffer(scratch_), error);
        if (error) break;
        const std::size_t before = c->input.size();
        receive(c, std::span(scratch_).first(count));
        more = count == scratch_.size() && c->input.size() > before + count / 2;
    }
    charge(*c);
    read(c);
}

void Server::receive(const ConnectionRef& c, std::span<const std::byte> bytes) {
    const bool encrypted = tls_ && c->port != Port::http;
    const bool buffered = encrypted || !c->input.empty();
    Result<void> decrypted;
    if (encrypted) {
        using Side = wire::TlsSession::Side;
        if (!c->tls && !c->dialled && bytes[0] != std::byte{0x16}) // not a handshake record
            return fail(c, {Errc::denied, 0, "this port requires TLS"});
        if (!c->tls) c->tls.emplace(tls_->context(), c->dialled ? Side::connect : Side::accept);
        decrypted = c->tls->receive(bytes, c->input, c->sending);
        // What came before an orderly shutdown is still served.
        if (!decrypted && (decrypted.error().code != Errc::cancelled || c->handshaking()))
            return fail(c, decrypted.error());
        if (c->backlog() > 0) queue(c);
        if (c->handshaking()) return;
    } else if (buffered) {
        wire::Writer(c->input).raw(bytes);
    }
    if (c->port == Port::peer && !c->greeted) {
        if (const auto greeted = greet(c); !greeted) return fail(c, greeted.error());
    }
    const auto used = consume(c, buffered ? c->input : bytes);
    if (!used) return fail(c, used.error());
    if (!decrypted) return fail(c, decrypted.error());
    if (!buffered) return wire::Writer(c->input).raw(bytes.subspan(*used));
    c->input.erase(c->input.begin(), c->input.begin() + static_cast<std::ptrdiff_t>(*used));
}

/// Handles every complete frame and returns their total size.
Result<std::size_t> Server::consume(const ConnectionRef& c, std::span<const std::byte> bytes) {
    std::size_t used = 0;
    if (c->port == Port::http) {
        const auto response = answer_http(text_of(bytes), *node_, *this);
        if (!response) return used;
        wire::Writer(c->output).raw(bytes_of(*response));
        c->ending = true;
        queue(c);
        return bytes.size();
    }
    while (used < bytes.size()) {
        const bool hello = c->port == Port::peer && !c->introduced;
        const auto rest = bytes.subspan(used);
        auto parsed = wire::parse_frame(rest, hello ? hello_bytes_max : wire::payload_bytes_max);
        if (!parsed && c->port == Port::client) wire::refuse_version1(rest, c->output);
        PROMTACT_TRY_ASSIGN(const auto frame, std::move(parsed));
        if (!frame) break;
        used += frame->size();
        c->completed = true;
        if (c->port == Port::peer) {
            PROMTACT_TRY(on_peer_frame(c, *frame));
            continue;
        }
        if (frame->kind != wire::FrameKind::request)
            return Error{Errc::format, 0, "the client port accepts only requests"};
        if (!c->established) establish(*c);
        if (!c->blocked) c->progress = now_;
        if (refuse_administration(c, *frame)) continue;
        ++c->unanswered;
        node_->on_request(c->id, *frame);
    }
    return used;
}

bool Server::refuse_administration(const ConnectionRef& c, const wire::Frame& frame) {
    constexpr std::size_t op_offset = sizeof(wire::Request::id);
    if (!c->tls || frame.payload.size() <= op_offset) return false;
    const auto op = static_cast<wire::Op>(frame.payload[op_offset]);
    if (!is_administration(op)) return false;
    const std::string& name = c->tls->remote_name();
    if (c->tls->remote_member() != 0 || (!name.empty() && std::ranges::count(admins_, name) != 0))
        return false;
    if (++reports_[c->port] <= reports_per_second) {
        log_event(
            LogLevel::warn, "administration refused",
            {{"node", options_.id}, {"op", to_string(op)}, {"certificate", name}});
    }
    const wire::Response response{
        .id = load_le<std::uint64_t>(frame.payload, 0),
        .status = wire::Status::refused,
        .message = std::string(to_string(op)) +
                   " needs a member's certificate, or one named in tls.admins; add its common name "
                   "there and send SIGHUP to every member"};
    wire::encode(response, c->output);
    queue(c);
    return true;
}

void Server::establish(Connection& c) {
    c.established = true;
    unproven_[c.port].erase(c.id);
}

wire::Bytes* Server::response_buffer(ConnectionId client) {
    const auto found = connections_.find(client);
    if (found == connections_.end()) return nullptr;
    --found->second->unanswered;
    queue(found->second);
    return &found->second->output;
}

bool Server::congested(ConnectionId client) const {
    const auto found = connections_.find(client);
    return found == connections_.end() || found->second->backlog() > client_backlog_max;
}

void Server::queue(const ConnectionRef& c) {
    if (!std::exchange(c->queued, true)) to_flush_.push_back(c);
}

void Server::flush() {
    for (const ConnectionRef& c : to_flush_) {
        c->queued = false;
        if (c->on_ring && c->backlog() > 0) {
            if (stage(c)) to_send_.push_back(c);
            continue;
        }
        write(c);
        charge(*c);
    }
    to_flush_.clear();
    if (!to_send_.empty()) send_on_ring();
}

/// Fills `sending` if it is empty. Returns false if that closed the connection.
bool Server::stage(const ConnectionRef& c) {
    if (!c->sending.empty()) return true;
    if (!c->tls) c->sending.swap(c->output);
    if (c->tls && !c->tls->send(c->output, c->sending)) close(c);
    c->output.clear();
    return !c->closed;
}

void Server::write(const ConnectionRef& c) {
    if (c->closed || c->blocked) return;
    while (c->backlog() > 0) {
        leave_ring(*c);
        if (!stage(c)) return;
        std::error_code error;
        c->sent += c->socket.write_some(asio::buffer(c->sending) + c->sent, error);
        if (error && error != asio::error::would_block) return close(c, error.message());
        if (c->sent < c->sending.size()) {
            if (!error && c->port == Port::client) c->progress = now_;
            c->blocked = true;
            return c->socket.async_wait(Socket::wait_write, [this, c](std::error_code) {
                c->blocked = false;
                queue(c);
            });
        }
        c->sending.clear();
        c->sent = 0;
    }
    if (c->ending && c->unanswered == 0) return close(c);
    read(c);
}

/// Frees large buffers that are empty and counts the others. Members have a limit of their own.
void Server::charge(Connection& c) {
    const std::size_t allowance = c.is_member() ? member_buffer_bytes : small_buffer_bytes;
    std::size_t held = c.handshaking() ? handshake_bytes : 0;
    for (wire::Bytes* buffer : {&c.input, &c.output, &c.sending}) {
        if (buffer->capacity() <= allowance) continue;
        if (buffer->empty()) *buffer = wire::Bytes();
        held += buffer->capacity();
    }
    if (c.closed || c.is_member()) held = 0;
    stats_.buffered_bytes -= std::exchange(c.charged, held);
    stats_.buffered_bytes += held;
}

/// Stops reading, tells a client why, and closes once that is sent.
void Server::fail(const ConnectionRef& c, const Error& error) {
    c->ending = true;
    c->input.clear();
    queue(c);
    if (error.code == Errc::cancelled) return;               // an orderly TLS shutdown
    if (error.code != Errc::busy) report(*c, error.context); // see Node::on_hello()
    if (c->dialled) {
        links_[c->member].next_dial = now_ + std::chrono::seconds(1);
        c->refusal = error.context;
    }
    if (c->port != Port::client || c->handshaking()) return;
    wire::Response response{.status = wire::Status::invalid, .message = error.context};
    if (error.code == Errc::out_of_range) response.status = wire::Status::too_large;
    if (error.code == Errc::unsupported) response.status = wire::Status::unsupported;
    wire::encode(response, c->output);
}

void Server::report(const Connection& c, std::string_view why) {
    ++stats_.dropped;
    if (++reports_[c.port] > reports_per_second) return;
    std::error_code ignored;
    const Tcp::endpoint remote = c.on_ring ? c.ring_remote : c.socket.remote_endpoint(ignored);
    log_event(
        LogLevel::warn, c.port == Port::peer ? "peer refused" : "connection dropped",
        {{"node", options_.id},
         {"host", remote.address().to_string()},
         {"port", remote.port()},
         {"reason", why}});
}

/// By value, because the caller's reference may be one of those that are erased here.
// NOLINTNEXTLINE(performance-unnecessary-value-param): see above
void Server::close(ConnectionRef c, std::string_view why) {
    if (std::exchange(c->closed, true)) return;
    leave_ring(*c);
    std::error_code ignored;
    c->socket.close(ignored);
    charge(*c);
    connections_.erase(c->id);
    unproven_[c->port].erase(c->id);
    --stats_.connections;
    if (c->port == Port::client) --clients_;
    if (c->port == Port::peer) unlink(c, c->refusal.empty() ? why : c->refusal);
}

} // namespace promtact::service
