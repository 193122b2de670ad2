// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The least work that wal/FORMAT.md asks of a commit. It shares no code with the log, so that a
// slower log cannot lower its own ceiling.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace promtact::gates::wal_throughput {

/// Encodes a chain of frames with salt 0, each of the same number of equal, untagged records.
/// Used by one thread.
class FrameLoop {
  public:
    /// Lifetime: payload outlives the loop. Requires: the records fit 64 blocks
    FrameLoop(std::span<const std::byte> payload, std::uint32_t records);

    [[nodiscard]] std::uint32_t frame_bytes() const noexcept { return frame_bytes_; }

    /// Copies and checksums the records of the next frame, which is for this offset of a file.
    /// Requires: frame.size() == frame_bytes()
    void encode(std::span<std::byte> frame, std::uint64_t offset) noexcept;

  private:
    std::span<const std::byte> payload_;
    std::uint32_t records_;
    std::uint32_t stride_;
    std::uint32_t table_bytes_;
    std::uint32_t frame_bytes_;
    std::uint64_t lsn_ = 1;
    std::uint64_t chain_ = 0;
};

/// The low word of XXH3-128. Requires: on x86-64, a CPU with AVX2
std::uint64_t xxh3_low_avx2(const void* data, std::size_t bytes) noexcept;

} // namespace promtact::gates::wal_throughput
