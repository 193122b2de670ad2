// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as the status of a thin pool or an array, and as a line of a routing table.
#include <promtact/base/assert.hpp>

#include "hardware_health/readings_internal.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    constexpr std::uint64_t sectors = 1 << 23;
    const std::string text(reinterpret_cast<const char*>(data), size);
    if (const auto pool = promtact::gates::parse_pool_status(text, sectors))
        PROMTACT_ASSERT(pool->free_bytes <= sectors * 512);
    if (const auto route = promtact::gates::hardware_health::parse_route(text))
        PROMTACT_ASSERT(route->prefix_bits <= 8 * route->destination.size());
    PROMTACT_ASSERT(promtact::gates::hardware_health::parse_raid_status("", text).missing <= size);
    return 0;
}
