// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Opening TCP sockets. All of them are non-blocking, and closed on exec.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/stream.hpp>

namespace promtact::wire {

struct Listening {
    UniqueFd socket{};
    std::string host{}; // the IP address that it is bound to
};

/// Listens on "host:port", or on that port of the host `bind` unless that is empty.
/// Errors: invalid_argument, also for an address other than loopback without `beyond_loopback`
Result<Listening>
listen_on(const std::string& address, const std::string& bind, bool beyond_loopback);

/// Starts to connect to an IP address. Errors: by errno
Result<UniqueFd> begin_connect(const std::string& host, std::uint16_t port);

/// Connects to whichever of the IP addresses answers first, as in RFC 8305: each one gets a head
/// start of up to 100 ms over the next, and is given up after `silence_max`.
/// Errors: by the errno of the last failure, with its IP address as the context
Result<UniqueFd> connect_to_any(
    std::span<const std::string> hosts, std::uint16_t port, Deadline deadline,
    std::chrono::nanoseconds silence_max);

} // namespace promtact::wire
