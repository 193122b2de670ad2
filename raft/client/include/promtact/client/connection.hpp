// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One TCP connection to one member, optionally over TLS. It retries nothing; most programs want
// Client instead. Use it directly to pipeline requests or to join an event loop.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include <promtact/base/result.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/stream.hpp>
#include <promtact/wire/tls.hpp>

namespace promtact::client {

using wire::after;
using wire::Deadline;
using wire::expired;

/// Not thread-safe. After an error other than timeout, discard the connection.
class Connection : public wire::Stream {
  public:
    /// As Stream::open().
    static Result<Connection> open(
        const std::string& address, Deadline deadline,
        const std::optional<wire::TlsContext>& tls = std::nullopt,
        std::chrono::nanoseconds silence_max = std::chrono::hours(24), std::size_t first_host = 0);

    /// Queues a request. It leaves with the next flush() or receive().
    void send(const wire::Request& request) { wire::encode(request, output()); }
    /// Waits for the next response. Errors: timeout; those of the socket and of decoding
    Result<wire::Response> receive(Deadline deadline);
    /// send() and receive(). Requires: no other request is in flight
    Result<wire::Response> call(const wire::Request& request, Deadline deadline);
    /// Takes the next complete response from what has been read. It never blocks.
    Result<std::optional<wire::Response>> next();

  private:
    explicit Connection(Stream stream) : Stream(std::move(stream)) {}
};

} // namespace promtact::client
