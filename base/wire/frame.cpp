// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string>

#include <promtact/base/bytes.hpp>
#include <promtact/base/crc32c.hpp>
#include <promtact/wire/codec.hpp>
#include <promtact/wire/frame.hpp>

namespace promtact::wire {
namespace {

struct Header {
    static constexpr std::size_t version = 4;
    static constexpr std::size_t kind = 6;
    static constexpr std::size_t length = 8;
    static constexpr std::size_t checksum = 12;
};

constexpr std::string_view frame_magic = "PRMT";
constexpr std::string_view version1_magic = "HYPR";

std::uint32_t frame_checksum(std::span<const std::byte> frame) {
    return crc32c_extend(crc32c(frame.first(Header::checksum)), frame.subspan(frame_header_bytes));
}

} // namespace

Result<std::optional<Frame>>
parse_frame(std::span<const std::byte> input, std::size_t payload_max) {
    const std::string_view magic = text_of(input).substr(0, Header::version);
    if (!frame_magic.starts_with(magic) && !version1_magic.starts_with(magic)) {
        const bool tls = magic.starts_with("\x16\x03") || magic.starts_with("\x15\x03");
        return Error{Errc::format, 0, tls ? "only one side uses TLS" : "not a Promtact frame"};
    }
    if (input.size() < frame_header_bytes) return std::optional<Frame>();
    const auto version = load_le<std::uint16_t>(input, Header::version);
    if (version != protocol_version || magic != frame_magic) {
        return Error{
            Errc::unsupported, 0,
            "protocol version " + std::to_string(version) + " is not supported"};
    }
    const auto kind = load_le<std::uint16_t>(input, Header::kind);
    if (kind == 0 || kind > static_cast<std::uint16_t>(FrameKind::ping))
        return Error{Errc::format, 0, "unknown frame kind " + std::to_string(kind)};
    const auto length = load_le<std::uint32_t>(input, Header::length);
    if (length > payload_max) {
        return Error{
            Errc::out_of_range, 0,
            "frame of " + std::to_string(length) + " bytes; the limit is " +
                std::to_string(payload_max)};
    }
    if (input.size() < frame_header_bytes + length) return std::optional<Frame>();
    const auto frame = input.first(frame_header_bytes + length);
    if (frame_checksum(frame) != load_le<std::uint32_t>(input, Header::checksum))
        return Error{Errc::corrupt, 0, "frame checksum mismatch"};
    return std::optional(Frame{static_cast<FrameKind>(kind), frame.last(length)});
}

std::size_t begin_frame(Bytes& out) {
    out.resize(out.size() + frame_header_bytes);
    return out.size() - frame_header_bytes;
}

void end_frame(Bytes& out, std::size_t start, FrameKind kind) {
    const auto frame = std::span(out).subspan(start);
    const auto length = static_cast<std::uint32_t>(frame.size() - frame_header_bytes);
    std::ranges::copy(bytes_of(frame_magic), frame.begin());
    store_le<std::uint16_t>(frame, Header::version, protocol_version);
    store_le<std::uint16_t>(frame, Header::kind, static_cast<std::uint16_t>(kind));
    store_le<std::uint32_t>(frame, Header::length, length);
    store_le<std::uint32_t>(frame, Header::checksum, frame_checksum(frame));
}

void refuse_version1(std::span<const std::byte> input, Bytes& out) {
    if (!text_of(input).starts_with(version1_magic)) return;
    constexpr std::array<std::byte, 32> invalid{std::byte{3}}; // the other fields are 0
    Writer io(out);
    io.raw(bytes_of(version1_magic));
    // The header has version 1, kind 3 (response) and a checksum of the payload alone.
    io(std::uint32_t{0x0003'0001}, static_cast<std::uint32_t>(invalid.size()), crc32c(invalid));
    io.raw(invalid);
}

} // namespace promtact::wire
