// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The bytes of one connection, optionally over TLS.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/frame.hpp>
#include <promtact/wire/tls.hpp>

namespace promtact::wire {

using Deadline = std::chrono::steady_clock::time_point;

/// The deadline that lies `time` from now.
inline Deadline after(std::chrono::nanoseconds time) {
    return std::chrono::steady_clock::now() + time;
}
inline bool expired(Deadline deadline) {
    return std::chrono::steady_clock::now() >= deadline;
}

/// Not thread-safe. After an error other than timeout, discard the stream.
class Stream {
  public:
    /// Connects in the calling thread's network namespace.
    /// Also gives up on a host that has not answered the TCP handshake within `silence_max`.
    /// Begins with the IP address at `first_host`, modulo their number, if the name has several.
    /// Errors: invalid_argument, not_found (the address); timeout; denied (TLS); those of connect
    static Result<Stream> open(
        const std::string& address, Deadline deadline,
        const std::optional<TlsContext>& tls = std::nullopt,
        std::chrono::nanoseconds silence_max = std::chrono::hours(24), std::size_t first_host = 0);
    /// Takes a non-blocking socket. `address` names the other side in errors.
    Stream(std::string address, UniqueFd socket)
        : address_(std::move(address)), socket_(std::move(socket)) {}
    /// flush() and read() then carry out the handshake, and output() waits for its end.
    Result<void> start_tls(const TlsContext& context, TlsSession::Side side);

    [[nodiscard]] const std::string& address() const noexcept { return address_; }
    [[nodiscard]] const std::optional<TlsSession>& tls() const noexcept { return tls_; }
    /// The socket, for poll or epoll. The next two calls never block.
    [[nodiscard]] int fd() const noexcept { return socket_.get(); }
    /// Writes what the socket accepts. True when nothing is left that can be sent yet.
    Result<bool> flush();
    /// Reads what has arrived. Errors: ECONNRESET once the other side has closed; refused if it
    /// did not accept our certificate, and so has read none of our data
    Result<void> read();
    /// Flushes, waits until the socket is ready, and reads. Errors: timeout; as read()
    Result<void> pump(Deadline deadline);

    /// The plain bytes in each direction.
    [[nodiscard]] Bytes& output() noexcept { return output_; }
    [[nodiscard]] std::span<const std::byte> input() const noexcept {
        return std::span(input_).subspan(consumed_);
    }
    /// Requires: bytes <= input().size()
    void consume(std::size_t bytes) noexcept { consumed_ += bytes; }
    /// The bytes that the socket has yet to take.
    [[nodiscard]] std::size_t backlog() const noexcept {
        return output_.size() + encrypted_.size();
    }
    /// The memory of the buffers, in bytes.
    [[nodiscard]] std::size_t allocated() const noexcept {
        return output_.capacity() + encrypted_.capacity() + input_.capacity();
    }

  private:
    std::string address_;
    UniqueFd socket_;
    std::optional<TlsSession> tls_{};
    Bytes output_{};
    Bytes encrypted_{};
    Bytes input_{};
    std::size_t consumed_ = 0;
    bool awaits_client_ = false; // the first byte must begin a TLS handshake
};

} // namespace promtact::wire
