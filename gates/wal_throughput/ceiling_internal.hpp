// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What this host's storage can do at most: writes, each flushed, that are bare or freshly encoded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/synced_file.hpp>
#include <promtact/uring/aligned_buffer.hpp>
#include <promtact/uring/ring.hpp>

#include "wal_throughput/frame_loop_internal.hpp"

namespace promtact::gates::wal_throughput {

/// One write and its flush at a time, over a region that was written before. Owned and driven by
/// one thread.
class Ceiling {
  public:
    static constexpr std::uint64_t region_bytes = std::uint64_t{32} << 20;
    static constexpr std::uint32_t write_bytes_max = 128U << 10;

    /// Fills the region. Works without a registered buffer where locked memory is short.
    /// Errors: of the ring, and of writing.
    static Result<std::unique_ptr<Ceiling>> open(const SyncedFile& file);

    Ceiling(UniqueFd file, uring::AlignedBuffer buffer, uring::Ring ring);

    /// Times every mode in turns for writes of this size, and uses the fastest from now on.
    /// Returns its name. Errors: as run()
    Result<std::string_view> choose_mode(std::uint64_t bytes);

    /// Nanoseconds for `count` writes of `bytes` each. `frames`, if given, encodes each one first.
    /// Errors: io, short_write
    Result<std::uint64_t>
    run(std::uint64_t bytes, std::uint64_t count, FrameLoop* frames = nullptr);

    /// The memory that it writes from.
    [[nodiscard]] std::span<const std::byte> buffer() const { return buffer_.all(); }

  private:
    enum class Mode : std::uint8_t { ring, pwrite, dsync };

    Result<void> commit(std::uint64_t bytes, std::uint64_t offset);

    UniqueFd file_;
    uring::AlignedBuffer buffer_;
    uring::Ring ring_;
    bool registered_ = false;
    Mode mode_ = Mode::ring;
    std::uint64_t next_ = 0; // like the log, each run continues where the last one ended
};

} // namespace promtact::gates::wal_throughput
