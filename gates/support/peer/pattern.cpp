// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstring>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/choice.h>

#include "pattern_internal.hpp"
#include "wire_internal.hpp"

namespace promtact::gates::peer {

std::span<const std::byte> pattern_at(std::uint64_t offset) {
    // Two periods, so that a whole one follows each offset.
    static const std::vector<std::byte> data = [] {
        std::vector<std::byte> bytes(2 * pattern_bytes);
        for (std::size_t at = 0; at < bytes.size(); at += 8)
            store_le<std::uint64_t>(bytes, at, promtact_choose_at(1, at % pattern_bytes));
        return bytes;
    }();
    return std::span(data).subspan(offset % pattern_bytes, pattern_bytes);
}

bool matches_pattern(std::span<const std::byte> bytes, std::uint64_t offset) {
    PROMTACT_ASSERT(bytes.size() <= pattern_bytes);
    return std::memcmp(bytes.data(), pattern_at(offset).data(), bytes.size()) == 0;
}

// Each probe has other bytes, so that a stuck bit or a stale buffer changes some of them.
void pad_probe(std::span<std::byte> packet, std::uint64_t number) {
    const std::span<std::byte> padding = packet.subspan(message_bytes);
    std::ranges::copy(pattern_at(number).first(padding.size()), padding.begin());
}

bool padding_is_intact(std::span<const std::byte> packet, std::uint64_t number) {
    return matches_pattern(packet.subspan(message_bytes), number);
}

} // namespace promtact::gates::peer
