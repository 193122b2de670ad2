// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every decoder sees the input both as a payload and as a stream of frames. What a decoder accepts
// must survive a round trip, and peer messages go on into a follower and a leader.
#include <algorithm>

#include <promtact/raft/core.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/wire/client.hpp>
#include <promtact/wire/peer.hpp>

namespace promtact::wire {
namespace {

using Input = std::span<const std::byte>;

/// Each value has one encoding.
void round_trip(auto decode, Input payload) {
    const auto value = decode(payload);
    if (!value) return;
    Bytes bytes;
    encode(*value, bytes);
    const Frame frame = parse_frame(bytes, bytes.size())->value();
    PROMTACT_ASSERT(decode(frame.payload).has_value());
    PROMTACT_ASSERT(std::ranges::equal(frame.payload, payload));
}

/// A report may be followed by bytes of a later release.
void round_trip_report(Input payload) {
    const auto report = decode_report(payload);
    if (!report) return;
    Bytes bytes;
    encode(*report, bytes);
    const Input again = parse_frame(bytes, bytes.size())->value().payload;
    PROMTACT_ASSERT(*decode_report(again) == *report);
    PROMTACT_ASSERT(std::ranges::equal(again, payload.first(again.size())));
}

void deliver(const raft::Message& message, const raft::Configuration& members) {
    raft::Image image;
    image.snapshot.configuration = members;
    raft::MemoryStore store(image);
    raft::Core core = *raft::Core::open({.id = 1}, image.recovered());
    const auto settle = [&] {
        for (raft::Output output; core.has_output();) {
            core.take(output);
            if (output.must_persist() && !store.begin(output)) return;
            if (const auto proof = store.next(); proof && *proof) core.persisted(**proof);
        }
    };
    if (members.voters.size() == 1) core.campaign();
    settle();
    PROMTACT_ASSERT((core.role() == raft::Role::leader) == (members.voters.size() == 1));
    core.step(message);
    settle();
}

void try_payload(Input payload) {
    round_trip(decode_request, payload);
    round_trip(decode_response, payload);
    round_trip(decode_hello, payload);
    round_trip_report(payload);
    round_trip(decode_message, payload);
    if (const auto message = decode_message(payload)) {
        deliver(*message, raft::make_configuration({1, 2, 3}));
        deliver(*message, raft::make_configuration({1}, {2, 3}));
    }
}

} // namespace
} // namespace promtact::wire

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace wire = promtact::wire;
    wire::Input input = std::as_bytes(std::span(data, size));
    wire::try_payload(input);
    for (auto frame = wire::parse_frame(input); frame && *frame; frame = wire::parse_frame(input)) {
        wire::try_payload((*frame)->payload);
        input = input.subspan((*frame)->size());
    }
    return 0;
}
