// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// CRC32C of headers and small records, where a call into ISA-L costs more than the checksum.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include <promtact/base/bytes.hpp>
#include <promtact/base/crc32c.hpp>

namespace promtact::wal {

/// The same value as crc32c() of everything that was added.
class ShortCrc {
  public:
    /// Adds the little-endian bytes of a word of 1, 4 or 8 bytes.
    template <std::unsigned_integral Word>
    [[gnu::always_inline]] ShortCrc& add(Word word) noexcept {
#if defined(__x86_64__)
        // The intrinsics cannot be inlined into code that also runs without SSE 4.2.
        if (has_instruction_) [[likely]] {
            if constexpr (sizeof word == 8)
                asm volatile("crc32q %1, %q0" : "+r"(state_) : "r"(word));
            if constexpr (sizeof word == 4)
                asm volatile("crc32l %1, %0" : "+r"(state_) : "r"(word));
            if constexpr (sizeof word == 1)
                asm volatile("crc32b %1, %0" : "+r"(state_) : "r"(word));
            static_assert(sizeof word != 2);
            return *this;
        }
#endif
        std::array<std::byte, sizeof word> bytes{};
        store_le<Word>(bytes, 0, word);
        state_ = ~crc32c_extend(~state_, bytes);
        return *this;
    }

    /// The checksum, with these bytes at the end.
    [[gnu::always_inline]] std::uint32_t finish(std::span<const std::byte> bytes) noexcept {
        if (!has_instruction_ || bytes.size() > bytes_max) return crc32c_extend(~state_, bytes);
        for (; bytes.size() >= 8; bytes = bytes.subspan(8))
            add(load_le<std::uint64_t>(bytes, 0));
        for (const std::byte byte : bytes)
            add(std::to_integer<std::uint8_t>(byte));
        return ~state_;
    }

    static bool has_instruction() noexcept {
#if defined(__x86_64__)
        return __builtin_cpu_supports("sse4.2");
#else
        return false;
#endif
    }

  private:
    // ISA-L runs 3 chains of instructions at once, which repays its set-up from about here.
    static constexpr std::size_t bytes_max = 320;

    bool has_instruction_ = has_instruction();
    std::uint32_t state_ = ~std::uint32_t{0};
};

} // namespace promtact::wal
