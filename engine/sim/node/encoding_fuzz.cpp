// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as a message or a file: they are refused, or give a value that encodes again.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <promtact/base/assert.hpp>
#include <promtact/sim/encoding.hpp>

#include "../testing/encoded_sample.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace sim = promtact::sim;
    using sim::testing::Ballot;
    using sim::testing::Sample;
    const std::string bytes(data, data + size);
    if (const auto sample = sim::from_bytes<Sample>(bytes)) {
        // Only the order of keys may change. Bytes are compared, because a NaN equals nothing.
        const std::string sorted = sim::to_bytes(*sample);
        PROMTACT_ASSERT(sorted.size() == bytes.size());
        const auto again = sim::from_bytes<Sample>(sorted);
        PROMTACT_ASSERT(again && sim::to_bytes(*again) == sorted);
    }
    if (const auto ballot = sim::from_bytes<Ballot>(bytes.substr(0, sizeof(Ballot)))) {
        using Message = sim::detail::Encoding<Ballot>;
        PROMTACT_ASSERT(Message::decode(Message::encode(*ballot)) == ballot);
    }
    return 0;
}
