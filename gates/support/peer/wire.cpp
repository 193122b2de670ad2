// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <chrono>

#include <sys/random.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text.hpp>

#include "wire_internal.hpp"

namespace promtact::gates::peer {
namespace {

constexpr std::uint32_t wire_magic = 0x4C474D50; // "PMGL"
constexpr std::uint16_t wire_version = 2;
constexpr std::size_t values_offset = 24;
constexpr std::size_t signed_bytes = 72;
constexpr std::size_t tag_bytes = message_bytes - signed_bytes;

// A secret prefix is a sound MAC here, because the input has one length and the tag is truncated.
Sha256Digest tag_of(std::span<const std::byte> frame, const Token& token) {
    std::array<std::byte, sizeof(Token) + signed_bytes> input{};
    std::ranges::copy(frame.first(signed_bytes), std::ranges::copy(token, input.begin()).out);
    return sha256(input);
}

} // namespace

Frame encode(const Message& message, const Token& token) {
    Frame frame{};
    store_le<std::uint32_t>(frame, 0, wire_magic);
    store_le<std::uint16_t>(frame, 4, wire_version);
    store_le<std::uint8_t>(frame, 6, static_cast<std::uint8_t>(message.kind));
    store_le<std::uint8_t>(frame, 7, message.reply ? 1 : 0);
    store_le<std::uint64_t>(frame, 8, message.session);
    store_le<std::uint64_t>(frame, 16, message.number);
    for (std::size_t i = 0; i < message.values.size(); ++i)
        store_le<std::uint64_t>(frame, values_offset + 8 * i, message.values[i]);
    std::copy_n(tag_of(frame, token).begin(), tag_bytes, frame.begin() + signed_bytes);
    return frame;
}

std::optional<Message> decode(std::span<const std::byte> bytes, const Token& token) {
    if (bytes.size() < message_bytes || load_le<std::uint32_t>(bytes, 0) != wire_magic ||
        load_le<std::uint16_t>(bytes, 4) != wire_version)
        return std::nullopt;
    const Sha256Digest tag = tag_of(bytes, token);
    std::byte difference{}; // no early exit, so that timing reveals nothing about the tag
    for (std::size_t i = 0; i < tag_bytes; ++i)
        difference |= tag[i] ^ bytes[signed_bytes + i];
    const auto kind = static_cast<Kind>(load_le<std::uint8_t>(bytes, 6));
    const auto reply = load_le<std::uint8_t>(bytes, 7);
    if (difference != std::byte{} || kind < Kind::hello || kind > Kind::altered || reply > 1)
        return std::nullopt;
    Message message{
        .kind = kind,
        .reply = reply == 1,
        .session = load_le<std::uint64_t>(bytes, 8),
        .number = load_le<std::uint64_t>(bytes, 16)};
    for (std::size_t i = 0; i < message.values.size(); ++i)
        message.values[i] = load_le<std::uint64_t>(bytes, values_offset + 8 * i);
    return message;
}

Result<Token> parse_token(std::string_view text) {
    Token token{};
    if (strings::from_hex(text, token)) return token;
    return Error{Errc::invalid_argument, 0, "a token is 32 hexadecimal digits"};
}

Result<std::uint64_t> random_id() {
    std::uint64_t id = 0;
    if (::getrandom(&id, sizeof id, 0) < 0) return Error::from_errno(errno, "getrandom");
    return std::max<std::uint64_t>(id, 1);
}

std::uint64_t digest_of(std::string_view text) {
    return load_le<std::uint64_t>(sha256(text), 0);
}

std::uint64_t boot_id() {
    const Result<std::string> id = read_boot_id();
    return digest_of(id ? *id + "\n" : ""); // stored ledgers have the digest of the whole line
}

std::uint64_t wall_clock_ns() {
    const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now.count());
}

} // namespace promtact::gates::peer
