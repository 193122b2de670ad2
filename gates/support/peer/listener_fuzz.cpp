// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as a message, an address and a token, and as the requests of a client that has the
// token.
#include <algorithm>

#include <promtact/base/bytes.hpp>

#include "responder_internal.hpp"

namespace promtact::gates::peer {
namespace {

constexpr Token fuzz_token{std::byte{7}};

// Small values, so that requests meet each other's sessions, places and counts.
void converse(std::span<const std::byte> bytes) {
    Responder responder(Time{}, [](std::string_view) {});
    std::array<Conversation, 2> conversations{{{.session = 1}, {.session = 2}}};
    for (; bytes.size() >= 4; bytes = bytes.subspan(4)) {
        const auto byte = [&](std::size_t at) { return load_le<std::uint8_t>(bytes, at); };
        Conversation& from = conversations[byte(0) & 1U];
        const Message sent{
            .kind = static_cast<Kind>(byte(1) % 13),
            .reply = byte(0) == 255,
            .session = from.session + (byte(0) == 254 ? 1 : 0),
            .number = from.number + (byte(0) == 253 ? 0 : 1),
            .values = {byte(2), byte(3)}};
        const std::optional<Message> request = decode(encode(sent, fuzz_token), fuzz_token);
        if (!request) continue;
        PROMTACT_ASSERT(*request == sent);
        const bool greeted = from.mode != Conversation::Mode::greeting;
        if (Responder::echo(from, *request)) PROMTACT_ASSERT(greeted);
        if (const auto reply = responder.answer(from, *request, Time{})) {
            PROMTACT_ASSERT(reply->reply && !sent.reply && reply->number == sent.number);
            PROMTACT_ASSERT(greeted || sent.kind == Kind::hello);
        } else {
            responder.disconnected(from, Time{});
            from = {.session = from.session + 2};
        }
        PROMTACT_ASSERT(responder.ledgers() <= ledgers_max);
    }
}

} // namespace
} // namespace promtact::gates::peer

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact::gates::peer;
    const auto bytes = std::as_bytes(std::span(data, size));
    if (const auto message = decode(bytes, fuzz_token)) {
        PROMTACT_ASSERT(
            std::ranges::equal(encode(*message, fuzz_token), bytes.first(message_bytes)));
    }
    const std::string_view text = promtact::text_of(bytes);
    if (const auto split = split_address(text))
        PROMTACT_ASSERT(!split->host.empty() && text.find(split->host) <= 1);
    if (parse_token(text)) PROMTACT_ASSERT(size == 32);
    converse(bytes);
    return 0;
}
