// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// This program links the real ISA-L, and compares the replacement with it.
#include <array>
#include <cstring>
#include <vector>

#include <gtest/gtest.h>
#include <isa-l/crc.h>

#include "portable/crc32c.hpp"
#include "portable/crc32c_fold.hpp"

#if defined(__x86_64__)
#include <wmmintrin.h>
#endif

namespace promtact::portable {
namespace {

#if defined(__x86_64__)
struct NarrowBlock {
    std::array<long long, 8> words{};

    static NarrowBlock load(const unsigned char* data) {
        NarrowBlock block;
        std::memcpy(block.words.data(), data, sizeof block.words);
        return block;
    }

    NarrowBlock plus(std::uint32_t state) const {
        NarrowBlock block = *this;
        block.words[0] ^= state;
        return block;
    }

    template <class By>
    [[gnu::target("pclmul")]] NarrowBlock fold(NarrowBlock next) const {
        const __m128i by{By::low, By::high};
        for (std::size_t at = 0; at < words.size(); at += 2) {
            const __m128i lane{words[at], words[at + 1]};
            const __m128i moved =
                _mm_clmulepi64_si128(lane, by, 0x00) ^ _mm_clmulepi64_si128(lane, by, 0x11);
            next.words[at] ^= moved[0];
            next.words[at + 1] ^= moved[1];
        }
        return next;
    }

    std::uint32_t finish() const {
        std::array<unsigned char, sizeof words> bytes{};
        std::memcpy(bytes.data(), words.data(), bytes.size());
        return crc32c_interleaved(0, bytes.data(), bytes.size());
    }
};
#endif

// Every length up to 1,100 bytes, then a sample that reaches each kind of run.
void expect_as_isal(decltype(crc32c_update)* update, std::size_t bytes_min) {
    std::vector<unsigned char> data(30'000);
    std::uint32_t state = 1;
    for (unsigned char& byte : data) {
        state = state * 1'664'525 + 1'013'904'223;
        byte = static_cast<unsigned char>(state >> 24);
    }
    for (std::size_t bytes = bytes_min; bytes + 64 <= data.size(); ++bytes) {
        if (bytes > 1'100 && bytes % 4'032 > 30 && bytes % 37 != 0) continue;
        unsigned char* from = data.data() + state % 64;
        const std::uint32_t expected = ::crc32_iscsi(from, static_cast<int>(bytes), state);
        ASSERT_EQ(update(state, from, bytes), expected) << bytes << " bytes";
        state = expected;
    }
}

TEST(PortableCrc32c, AgreesWithIsalOnThisCpu) {
    expect_as_isal(crc32c_update, 0);
}

#if defined(__x86_64__)
TEST(PortableCrc32c, InterleavingAgreesWithIsal) {
    if (!can_interleave()) GTEST_SKIP() << "needs SSE 4.2 and PCLMULQDQ";
    expect_as_isal(crc32c_interleaved, 0);
}

TEST(PortableCrc32c, FoldingAgreesWithIsal) {
    if (!can_interleave()) GTEST_SKIP() << "needs SSE 4.2 and PCLMULQDQ";
    expect_as_isal(fold_blocks<NarrowBlock>, fold_bytes_min);
    if (can_fold()) expect_as_isal(crc32c_folded, fold_bytes_min);
}
#endif

} // namespace
} // namespace promtact::portable
