// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes blocks one at a time, falling back as the WAL does: io_uring, else plain system calls.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <promtact/uring/block_writer.hpp>

namespace promtact::gates {

class SyncWriter {
  public:
    /// mode: separate, or write_only for no sync. Errors: of duplicating the descriptor
    static Result<SyncWriter> open(UniqueFd file, uring::WriteMode mode);

    /// The 4 KiB that write() writes.
    [[nodiscard]] std::span<std::byte> block() const noexcept { return buffer_.all(); }
    Result<void> write(std::uint64_t offset);
    Result<void> close();

    [[nodiscard]] std::uint64_t syncs() const noexcept {
        return ring_ ? ring_->stats().flushes : syncs_;
    }
    /// For example "io_uring, O_DIRECT".
    [[nodiscard]] std::string io_path() const;
    [[nodiscard]] std::string ring_mode() const;

  private:
    SyncWriter(UniqueFd file, uring::AlignedBuffer buffer, uring::WriteMode mode);

    UniqueFd file_;
    uring::AlignedBuffer buffer_;
    uring::WriteMode mode_;
    bool direct_;
    std::optional<uring::BlockWriter> ring_{};
    std::uint64_t syncs_ = 0;
};

} // namespace promtact::gates
