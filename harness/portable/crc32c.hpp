// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// CRC32C without ISA-L. Each function advances the raw state, which the caller inverts
// before and after.
#pragma once

#include <cstddef>
#include <cstdint>

namespace promtact::portable {

/// Uses the fastest method that this CPU has, or else a table. Those below are for x86-64.
std::uint32_t crc32c_update(std::uint32_t state, const unsigned char* data, std::size_t bytes);

/// Whether the CPU has SSE 4.2 and PCLMULQDQ.
bool can_interleave();
/// Runs the crc32 instruction on 3 parts at once. Requires: can_interleave()
std::uint32_t crc32c_interleaved(std::uint32_t state, const unsigned char* data, std::size_t bytes);

inline constexpr std::size_t fold_bytes_min = 256;
/// Whether the CPU also has AVX-512 and VPCLMULQDQ.
bool can_fold();
/// Folds 256 bytes a round by carry-less multiplication.
/// Requires: can_fold(); at least fold_bytes_min bytes
std::uint32_t crc32c_folded(std::uint32_t state, const unsigned char* data, std::size_t bytes);

/// `value` times x to the power of `exponent`, modulo the polynomial. Bit 31 is the constant term.
constexpr std::uint32_t times_power(std::uint32_t value, std::size_t exponent) {
    for (; exponent > 0; --exponent)
        value = (value >> 1) ^ ((value & 1U) != 0 ? 0x82F63B78U : 0);
    return value;
}

/// x to the power of `exponent`, modulo the polynomial.
constexpr std::uint32_t power(std::size_t exponent) {
    return times_power(1U << 31, exponent);
}

} // namespace promtact::portable
