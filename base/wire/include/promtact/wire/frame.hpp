// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Framing for client and peer connections. Byte layout: docs/service/protocol.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::wire {

using Bytes = std::vector<std::byte>;

inline constexpr std::uint16_t protocol_version = 2;
inline constexpr std::size_t frame_header_bytes = 16;
/// Fits a compare-and-set with the largest key and two of the largest values.
inline constexpr std::size_t payload_bytes_max = (std::size_t{2} << 20) + (std::size_t{64} << 10);

enum class FrameKind : std::uint16_t {
    message = 1,
    request = 2,
    response = 3,
    hello = 4,
    ping = 5
};

struct Frame {
    FrameKind kind = FrameKind::request;
    std::span<const std::byte> payload{}; // points into the parsed input

    /// Bytes that the frame occupies in the stream.
    [[nodiscard]] std::size_t size() const noexcept { return frame_header_bytes + payload.size(); }
};

/// The frame at the start of `input`, or std::nullopt if more bytes are needed. A bad header is
/// reported without waiting for its payload. After an error the connection must be closed.
/// Errors: format (magic, kind); unsupported (version); out_of_range (length); corrupt (checksum)
Result<std::optional<Frame>>
parse_frame(std::span<const std::byte> input, std::size_t payload_max = payload_bytes_max);

/// Appends room for a header and returns its offset. Append the payload, then call end_frame().
std::size_t begin_frame(Bytes& out);
void end_frame(Bytes& out, std::size_t start, FrameKind kind);

/// If `input` starts with a frame of version 1, appends that version's response "invalid". Its
/// clients can read no other refusal.
void refuse_version1(std::span<const std::byte> input, Bytes& out);

} // namespace promtact::wire
