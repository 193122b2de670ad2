// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The one message of the listener's protocol, on TCP and UDP. README.md has its layout.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::gates::peer {

inline constexpr std::size_t message_bytes = 88;
/// The largest IP packet that is probed: the usual limit of jumbo frames.
inline constexpr std::uint64_t packet_bytes_max = 9216;

using Token = std::array<std::byte, 16>;
using Frame = std::array<std::byte, message_bytes>;
using Values = std::array<std::uint64_t, 6>;

/// The comments give the values of the request and, after the arrow, of the reply.
enum class Kind : std::uint8_t {
    hello = 1,     // -> session, boot id, seconds left to live
    probe,         // UDP only -> wall clock in ns, altered probes since the last echo
    status,        // -> probes received in this session, MTU of the route back
    upload,        // -> nothing; the listener verifies the rest of the stream
    download,      // -> nothing; the listener then sends until the client closes
    ledger_open,   // a Ledger -> accepted
    ledger_append, // block count -> block count
    ledger_close,  // an Ending -> nothing
    ledger_read,   // place -> a Ledger, whose run is 0 if there is none
    ledger_forget, // place -> nothing
    altered,       // only a reply, and unasked: the bytes of this connection arrived changed
};

struct Message {
    Kind kind = Kind::hello;
    bool reply = false;
    std::uint64_t session = 0; // chosen by the listener; 0 in hello
    std::uint64_t number = 0;  // echoed by the reply; consecutive on a connection
    Values values{};
    friend bool operator==(const Message&, const Message&) = default;
};

Frame encode(const Message& message, const Token& token);
/// Nothing unless `bytes` starts with a message that was encoded with this token.
std::optional<Message> decode(std::span<const std::byte> bytes, const Token& token);

/// Errors: invalid_argument, without repeating the text
Result<Token> parse_token(std::string_view text);
/// From the kernel's generator, and never 0. Errors: those of getrandom
Result<std::uint64_t> random_id();
/// The first 64 bits of the text's SHA-256.
std::uint64_t digest_of(std::string_view text);
/// Changes with every boot of this host.
std::uint64_t boot_id();
/// CLOCK_REALTIME.
std::uint64_t wall_clock_ns();

} // namespace promtact::gates::peer
