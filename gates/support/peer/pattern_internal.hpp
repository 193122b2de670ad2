// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The bytes that fill bulk transfers and probes. Both ends know them, so each verifies what it
// receives.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace promtact::gates::peer {

inline constexpr std::size_t pattern_bytes = std::size_t{256} << 10;

/// The pattern_bytes that follow that offset in an endless stream, which a link cannot compress.
std::span<const std::byte> pattern_at(std::uint64_t offset);
/// Requires: bytes.size() <= pattern_bytes
bool matches_pattern(std::span<const std::byte> bytes, std::uint64_t offset);

/// Fills what follows the message in the probe of that number, or in its echo.
void pad_probe(std::span<std::byte> packet, std::uint64_t number);
/// Requires, as pad_probe(): the packet holds a whole message
bool padding_is_intact(std::span<const std::byte> packet, std::uint64_t number);

} // namespace promtact::gates::peer
