// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Appending to a frame in two steps, so that the costly one needs no lock.
#pragma once

#include <algorithm>
#include <cstring>

#include "frame_internal.hpp"

namespace promtact::wal {

/// The place of one record in an open frame. Different threads may fill different slots at once.
/// Until all are filled, the builder may be used only to take more.
class RecordSlot {
  public:
    /// Whether the record fits behind the others without moving them to enlarge the table.
    static bool fits(const FrameBuilder& builder, std::size_t payload_bytes) noexcept {
        const std::size_t table_blocks = (builder.body_at_ - frame_header_bytes) / 4;
        const std::size_t room = std::min(builder.buffer_.size(), table_blocks * block_bytes);
        return builder.body_at_ + builder.body_bytes_ + record_body_bytes(payload_bytes) <= room;
    }

    /// Requires: fits(), which never holds in layout fixed
    RecordSlot(FrameBuilder& builder, std::size_t payload_bytes) noexcept
        : frame_(builder.buffer_), begin_(builder.body_at_ + builder.body_bytes_),
          end_(begin_ + record_body_bytes(payload_bytes)),
          lsn_(builder.first_lsn_ + builder.records_) {
        PROMTACT_ASSERT(end_ <= frame_.size());
        builder.body_bytes_ += static_cast<std::uint32_t>(end_ - begin_);
        ++builder.records_;
    }

    [[nodiscard]] Lsn lsn() const noexcept { return lsn_; }

    [[gnu::always_inline]] void
    fill(std::span<const std::byte> payload, RecordTag tag) const noexcept {
        PROMTACT_ASSERT(record_body_bytes(payload.size()) == end_ - begin_);
        std::byte* const out = frame_.data() + begin_;
        std::memset(frame_.data() + end_ - 8, 0, 8); // the padding lies within the last 8 bytes
        if (!payload.empty())
            std::memcpy(out + record_header_bytes, payload.data(), payload.size());
        const std::span header(out, record_header_bytes);
        store_le<std::uint64_t>(
            header, 0,
            payload.size() | std::uint64_t{tag.type} << 32 | std::uint64_t{tag.flags} << 48);
        store_le<std::uint32_t>(header, 12, tag.schema);
        // The caller's bytes may have changed by now, as in a page that another process shares.
        const std::span copy(out + record_header_bytes, payload.size());
        store_le<std::uint32_t>(header, 8, record_crc(lsn_, header, copy));
    }

    /// After fill(), enters the checksums of the blocks that hold nothing else into the table.
    /// Finishing the frame computes only the entries that are still zero.
    void checksum_blocks() const noexcept {
        for (std::size_t i = (begin_ + block_bytes - 1) / block_bytes; i < end_ / block_bytes;
             ++i) {
            const auto block = frame_.subspan(i * block_bytes, block_bytes);
            store_le<std::uint32_t>(frame_, At::table + 4 * i, block_checksum(block));
        }
    }

  private:
    std::span<std::byte> frame_;
    std::size_t begin_;
    std::size_t end_;
    Lsn lsn_;
};

} // namespace promtact::wal
