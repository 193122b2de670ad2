// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Frames over non-blocking sockets.
#pragma once

#include <cstdint>
#include <vector>

#include <netinet/in.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/codec.hpp>

namespace promtact::subject {

inline constexpr std::uint16_t peer_port = 7000; // Raft over TCP, and pings over UDP
inline constexpr std::uint16_t client_port = 7001;

template <class... Fields>
wire::Bytes framed(wire::FrameKind kind, const Fields&... fields) {
    wire::Bytes out;
    const std::size_t start = wire::begin_frame(out);
    wire::Writer{out}(fields...);
    wire::end_frame(out, start, kind);
    return out;
}

/// `type` is SOCK_STREAM or SOCK_DGRAM.
Result<UniqueFd> listen_on(in_addr address, std::uint16_t port, int type);
void send_datagram(const UniqueFd& socket, in_addr to, const wire::Bytes& bytes);

struct Received {
    wire::FrameKind kind{};
    wire::Bytes payload{};
};

/// One TCP connection, which any error closes. No frame is ever sent twice.
struct Link {
    static Link dial(in_addr address, std::uint16_t port);

    void send(const wire::Bytes& frame);
    void flush();
    /// The whole frames that have arrived.
    std::vector<Received> receive();
    /// What to poll for.
    [[nodiscard]] short events() const;
    void close(int why);

    UniqueFd socket{};
    wire::Bytes input{};
    wire::Bytes output{};
    int error = 0; // the errno that closed it
};

} // namespace promtact::subject
