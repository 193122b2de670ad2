// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The fast path for many clients with small requests: no system call to receive, and one to answer
// them all. A multishot receive has no flow control, so a connection returns to Asio as soon as it
// sends much, reads too slowly or ends.
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/log.hpp>

#include "net/server.hpp"

namespace promtact::service {

#ifdef PROMTACT_SERVICE_URING

void Server::open_client_ring() {
    if (options_.io == IoMode::pwrite) return;
    auto opened = uring::SocketRing::open();
    if (!opened) {
        return log_event(
            LogLevel::info, "serving clients with epoll", {{"reason", describe(opened.error())}});
    }
    ring_ = std::move(*opened);
    watch(ring_->event_fd(), [] {}); // it only has to wake the loop
}

/// Takes the socket from Asio, whose epoll would otherwise report every request too.
bool Server::enter_ring(Connection& c) {
    constexpr std::size_t clients_min = 8;     // fewer leave little to batch
    constexpr std::size_t short_reads_min = 8; // a move costs several system calls
    if (!ring_ || c.port != Port::client || !c.established || c.blocked || clients_ < clients_min ||
        c.short_reads < short_reads_min) {
        return false;
    }
    PROMTACT_ASSERT(!ring_receives_.contains(c.id));
    std::error_code error;
    c.ring_remote = c.socket.remote_endpoint(error);
    if (!error) c.on_ring = UniqueFd{c.socket.release(error)};
    if (error) return false;
    ring_receives_.insert(c.id);
    ring_->receive(c.on_ring.get(), c.id);
    return true;
}

/// Asio may write at once. `reading` stays set until the ring has delivered its last piece.
void Server::leave_ring(Connection& c) {
    if (!c.on_ring) return;
    if (ring_receives_.contains(c.id)) ring_->cancel(c.id);
    c.short_reads = 0;
    const int fd = c.on_ring.release();
    std::error_code error; // the next read or write finds the socket closed
    c.socket.assign(c.ring_remote.protocol(), fd, error);
    if (error) return UniqueFd{fd}.reset();
    c.socket.non_blocking(true, error);
    if (error) c.socket.close(error);
}

/// Handles one piece of input, and returns whether there was one.
bool Server::receive_from_ring() {
    if (ring_ && ring_->broken()) {
        log_event(
            LogLevel::warn, "serving clients with epoll", {{"reason", describe(*ring_->broken())}});
        for (const ConnectionId id : std::exchange(ring_receives_, {}))
            if (connections_.contains(id)) close(connections_.at(id));
        ring_.reset();
    }
    const auto piece = ring_ ? ring_->take() : std::nullopt;
    if (!piece) return false;
    if (piece->last) ring_receives_.erase(piece->tag);
    const auto found = connections_.find(piece->tag);
    if (found == connections_.end()) return true;
    const ConnectionRef c = found->second;
    PROMTACT_ASSERT(c->reading);
    if (!piece->bytes.empty() && !c->ending) {
        if (c->input.empty() && !c->blocked) c->progress = now_;
        receive(c, piece->bytes);
        charge(*c);
    }
    if (piece->last || c->ending || piece->bytes.size() == uring::SocketRing::buffer_bytes)
        leave_ring(*c);
    if (piece->sys_errno != 0) close(c);
    if (!piece->last) return true;
    c->reading = false;
    read(c); // which also finds the end of the stream
    return true;
}

void Server::send_on_ring() {
    ring_sends_.clear();
    for (const ConnectionRef& c : to_send_) {
        PROMTACT_ASSERT(c->on_ring.get() >= 0);
        ring_sends_.push_back({c->on_ring.get(), std::span(c->sending).subspan(c->sent)});
    }
    ring_->send(ring_sends_);
    for (std::size_t i = 0; i < to_send_.size(); ++i) {
        const ConnectionRef& c = to_send_[i];
        const std::int32_t result = ring_sends_[i].result;
        if (result < 0 && result != -EAGAIN && result != -EINTR) close(c);
        if (result > 0) {
            c->sent += static_cast<std::size_t>(result);
            if (c->sent < c->sending.size()) c->progress = now_;
        }
        if (c->sent == c->sending.size()) {
            c->sending.clear();
            c->sent = 0;
        }
        write(c); // whatever is left
        charge(*c);
    }
    to_send_.clear();
}

bool Server::ring_is_idle() {
    return !ring_ || ring_->prepare_to_sleep();
}

#else // Without io_uring, every connection stays with Asio.

void Server::open_client_ring() {}
void Server::leave_ring(Connection& /*c*/) {}
void Server::send_on_ring() {}
bool Server::enter_ring(Connection& /*c*/) {
    return false;
}
bool Server::receive_from_ring() {
    return false;
}
bool Server::ring_is_idle() {
    return true;
}

#endif

} // namespace promtact::service
