// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cstring>

#include <promtact/base/bytes.hpp>
#include <promtact/base/crc32c.hpp>
#include <promtact/base/trace_hash.hpp>

#include "wal_throughput/frame_loop_internal.hpp"

namespace promtact::gates::wal_throughput {
namespace {

constexpr std::uint32_t loop_block_bytes = 4096;
constexpr std::uint32_t table_at = 64;
constexpr std::uint32_t payload_at = 16;

constexpr std::uint32_t padded(std::size_t bytes, std::uint32_t unit) {
    return static_cast<std::uint32_t>((bytes + unit - 1) / unit * unit);
}

/// crc32c_extend(), without the cost of a library call for a few words.
[[gnu::always_inline]] inline std::uint32_t
extend_crc(std::uint32_t crc, std::span<const std::byte> bytes) noexcept {
#if defined(__x86_64__)
    if (bytes.size() <= 320 && bytes.size() % 4 == 0 && __builtin_cpu_supports("sse4.2")) {
        crc = ~crc;
        for (; bytes.size() >= 8; bytes = bytes.subspan(8))
            asm volatile("crc32q %1, %q0" : "+r"(crc) : "r"(load_le<std::uint64_t>(bytes, 0)));
        if (!bytes.empty())
            asm volatile("crc32l %1, %0" : "+r"(crc) : "r"(load_le<std::uint32_t>(bytes, 0)));
        return ~crc;
    }
#endif
    return crc32c_extend(crc, bytes);
}

std::uint64_t xxh3_low(std::span<const std::byte> bytes) noexcept {
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) return xxh3_low_avx2(bytes.data(), bytes.size());
#endif
    return digest128(bytes).low;
}

} // namespace

FrameLoop::FrameLoop(std::span<const std::byte> payload, std::uint32_t records)
    : payload_(payload), records_(records), stride_(padded(payload_at + payload.size(), 8)),
      table_bytes_(table_at + 64 + records * stride_ <= 16 * loop_block_bytes ? 64 : 256),
      frame_bytes_(padded(table_at + table_bytes_ + records * stride_, loop_block_bytes)) {
    PROMTACT_ASSERT(frame_bytes_ <= 64 * loop_block_bytes);
}

void FrameLoop::encode(std::span<std::byte> frame, std::uint64_t offset) noexcept {
    PROMTACT_ASSERT(frame.size() == frame_bytes_);
    const std::uint32_t body_at = table_at + table_bytes_;
    std::memset(frame.data(), 0, body_at);
    std::byte* out = frame.data() + body_at;
    std::array<std::byte, 20> covered{}; // LSN, length and tag
    store_le<std::uint64_t>(covered, 8, payload_.size());
    for (std::uint32_t i = 0; i < records_; ++i, out += stride_) {
        std::memset(out + stride_ - 8, 0, 8);
        std::memcpy(out + payload_at, payload_.data(), payload_.size());
        store_le<std::uint64_t>(covered, 0, lsn_ + i);
        store_le<std::uint64_t>({out, payload_at}, 0, payload_.size());
        store_le<std::uint64_t>({out, payload_at}, 8, extend_crc(extend_crc(0, covered), payload_));
    }
    std::memset(out, 0, frame_bytes_ - body_at - records_ * stride_);
    const auto table = frame.subspan(table_at, table_bytes_);
    const std::uint32_t blocks = frame_bytes_ / loop_block_bytes;
    for (std::size_t i = 0; i < blocks; ++i) {
        const auto block = frame.subspan(i * loop_block_bytes, loop_block_bytes);
        const std::uint64_t sum = xxh3_low(block.subspan(i == 0 ? body_at : 0));
        store_le<std::uint32_t>(table, 4 * i, static_cast<std::uint32_t>(sum));
    }
    const auto header = frame.first<table_at>();
    store_le<std::uint64_t>(header, 8, lsn_);
    store_le<std::uint64_t>(header, 16, chain_);
    store_le<std::uint64_t>(header, 24, lsn_ - 1);
    store_le<std::uint32_t>(header, 32, static_cast<std::uint32_t>(offset / loop_block_bytes));
    store_le<std::uint32_t>(header, 36, blocks);
    store_le<std::uint32_t>(header, 40, records_ * stride_);
    store_le<std::uint32_t>(header, 44, records_);
    store_le<std::uint32_t>(header, 48, 1); // a data frame
    store_le<std::uint32_t>(header, 52, table_bytes_);
    // The first 8 bytes are still zero, and stand for the salt.
    const std::uint32_t crc = extend_crc(0, frame.first(body_at));
    std::memcpy(header.data(), "PFRM", 4);
    store_le<std::uint32_t>(header, 4, crc);
    chain_ = std::uint64_t{crc} << 32 | extend_crc(0, table);
    lsn_ += records_;
}

} // namespace promtact::gates::wal_throughput
