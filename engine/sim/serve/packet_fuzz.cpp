// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes from any sender are refused with a cause, or are a packet with exactly that encoding.
// A fuzzer does not guess checksums, so the input is also tried as the payload of each frame kind.
#include <algorithm>
#include <cstdint>
#include <span>
#include <string_view>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/wire/codec.hpp>

#include "packets_internal.hpp"

namespace {

namespace sim = promtact::sim;
namespace wire = promtact::wire;
using sim::serving::Sender;

void check_stream(std::span<const std::byte> bytes) {
    for (const Sender sender : {Sender::unknown, Sender::client, Sender::node}) {
        const auto next = sim::serving::decode(bytes, sender);
        PROMTACT_ASSERT(next || !next.error().context.empty());
        if (!next || !*next) continue;
        const auto& [packet, size] = **next;
        wire::Bytes again;
        sim::serving::encode(packet, again);
        PROMTACT_ASSERT(std::ranges::equal(again, bytes.first(size)));
        if (const auto* answer = std::get_if<sim::serving::Answer>(&packet))
            PROMTACT_ASSERT(sim::serving::Answer::of(answer->tag, answer->result()) == *answer);
    }
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const auto bytes = std::as_bytes(std::span(data, size));
    check_stream(bytes);
    using enum wire::FrameKind;
    for (const wire::FrameKind kind : {message, request, response, hello, ping}) {
        wire::Bytes frame;
        wire::begin_frame(frame);
        wire::Writer(frame).raw(bytes);
        wire::end_frame(frame, 0, kind);
        check_stream(frame);
    }
    return 0;
}
