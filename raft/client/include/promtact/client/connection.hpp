// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One TCP connection to one member, optionally over TLS. It retries nothing; most programs want
// Client instead. Use it directly to pipeline requests or to join an event loop.
#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/tls.hpp>

namespace promtact::client {

using Deadline = std::chrono::steady_clock::time_point;

/// The deadline that lies `time` from now.
inline Deadline after(std::chrono::nanoseconds time) {
    return std::chrono::steady_clock::now() + time;
}
inline bool expired(Deadline deadline) {
    return std::chrono::steady_clock::now() >= deadline;
}

/// Not thread-safe. After an error other than timeout, discard the connection.
class Connection {
  public:
    /// Connects in the calling thread's network namespace.
    /// Also gives up on a host that has not answered the TCP handshake within `silence_max`.
    /// Begins with the IP address at `first_host`, modulo their number, if the name has several.
    /// Errors: invalid_argument, not_found (the address); timeout; denied (TLS); those of connect
    static Result<Connection> open(
        const std::string& address, Deadline deadline,
        const std::optional<wire::TlsContext>& tls = std::nullopt,
        std::chrono::nanoseconds silence_max = std::chrono::hours(24), std::size_t first_host = 0);

    /// Queues a request. It leaves with the next flush() or receive().
    void send(const wire::Request& request) { wire::encode(request, output_); }
    /// Waits for the next response. Errors: timeout; those of the socket and of decoding
    Result<wire::Response> receive(Deadline deadline);
    /// send() and receive(). Requires: no other request is in flight
    Result<wire::Response> call(const wire::Request& request, Deadline deadline);

    /// The socket, for poll or epoll. The next three calls never block.
    [[nodiscard]] int fd() const noexcept { return socket_.get(); }
    /// Writes what the socket accepts. True when nothing is left.
    Result<bool> flush();
    /// Reads what has arrived. Errors: ECONNRESET once the other side has closed; refused if it
    /// did not accept our certificate, and so has read no request
    Result<void> read();
    /// Takes the next complete response from what has been read.
    Result<std::optional<wire::Response>> next();

    /// The plain byte streams, for other protocols such as HTTP.
    [[nodiscard]] wire::Bytes& output() noexcept { return output_; }
    [[nodiscard]] std::span<const std::byte> input() const noexcept {
        return std::span(input_).subspan(consumed_);
    }
    /// Requires: bytes <= input().size()
    void consume(std::size_t bytes) noexcept { consumed_ += bytes; }
    /// Flushes, waits until the socket is ready, and reads. Errors: timeout; as read()
    Result<void> pump(Deadline deadline);

  private:
    Connection(std::string address, UniqueFd socket)
        : address_(std::move(address)), socket_(std::move(socket)) {}

    std::string address_;
    UniqueFd socket_;
    std::optional<wire::TlsSession> tls_{};
    wire::Bytes output_{};
    wire::Bytes encrypted_{};
    wire::Bytes input_{};
    std::size_t consumed_ = 0;
};

} // namespace promtact::client
