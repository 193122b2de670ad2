// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include "format/frame_internal.hpp"
#include "intact_records_internal.hpp"

namespace promtact::wal {
namespace {

constexpr std::size_t record_alignment = 8;
// Payloads full of plausible lengths would otherwise make the search quadratic.
constexpr std::size_t checksummed_bytes_max = std::size_t{256} << 20;

/// Searches the variable layout, where each record's length leads to the next record.
class RecordSearch {
  public:
    RecordSearch(std::span<const std::byte> bytes, Lsn first)
        : bytes_(bytes), used_(bytes.size()), next_(first) {
        while (used_ > 0 && bytes_[used_ - 1] == std::byte{0})
            --used_;
    }

    std::vector<RecordView> run(Lsn end) && {
        for (const Tier& tier : tiers)
            if (found_.empty()) from_start(frame_header_bytes + tier.table_bytes);
        if (next_ < end) from_end(end);
        return std::move(found_);
    }

  private:
    /// Bytes that a record at this offset occupies; 0 if its length is out of bounds.
    [[nodiscard]] std::size_t extent(std::size_t at) const {
        if (bytes_.size() - at < record_header_bytes) return 0;
        const std::uint64_t whole = record_body_bytes(load_le<std::uint32_t>(bytes_, at));
        return whole <= bytes_.size() - at ? whole : 0;
    }
    void try_record(std::size_t at, Lsn lsn) {
        const auto header = bytes_.subspan(at, record_header_bytes);
        if (is_zero(header)) return;
        const auto payload = bytes_.subspan(at + header.size(), load_le<std::uint32_t>(header, 0));
        checksummed_ += payload.size();
        if (load_le<std::uint32_t>(header, 8) != record_crc(lsn, header, payload)) return;
        const RecordTag tag{
            .type = load_le<std::uint16_t>(header, 4),
            .flags = load_le<std::uint16_t>(header, 6),
            .schema = load_le<std::uint32_t>(header, 12)};
        found_.push_back({.lsn = lsn, .tag = tag, .payload = payload});
        next_ = lsn + 1;
        searched_ = at + extent(at);
    }
    void from_start(std::size_t at) {
        for (Lsn lsn = next_; at < used_ && extent(at) != 0; at += extent(at))
            try_record(at, lsn++);
    }
    /// After a damaged length, a record's LSN follows from the number of records behind it.
    void from_end(Lsn end) {
        std::vector<std::uint32_t> to_end((used_ + record_alignment - 1) / record_alignment);
        for (std::size_t i = to_end.size(); i-- > 0;) {
            const std::size_t after = i + extent(i * record_alignment) / record_alignment;
            if (after >= to_end.size()) {
                to_end[i] = 1;
            } else if (to_end[after] != 0) {
                to_end[i] = to_end[after] + 1;
            }
        }
        for (std::size_t i = 0; i < to_end.size() && checksummed_ < checksummed_bytes_max; ++i) {
            if (i * record_alignment >= searched_ && to_end[i] != 0 && to_end[i] <= end - next_)
                try_record(i * record_alignment, end - to_end[i]);
        }
    }

    std::span<const std::byte> bytes_;
    std::size_t used_; // only zeros follow
    Lsn next_;
    std::size_t searched_ = 0;
    std::size_t checksummed_ = 0;
    std::vector<RecordView> found_{};
};

} // namespace

std::vector<RecordView>
intact_records(std::span<const std::byte> blocks, Layout layout, Lsn first, Lsn end) {
    if (layout == Layout::variable) return RecordSearch(blocks, first).run(end);
    std::vector<RecordView> found;
    Lsn next = first;
    for (std::size_t block = 0; block < blocks.size(); block += block_bytes) {
        for (std::size_t at = frame_header_bytes; at < block_bytes; at += record_bytes) {
            const auto record = blocks.subspan(block + at, record_bytes);
            const Lsn lsn = load_le<std::uint64_t>(record, RecordLayout::sequence);
            if (lsn < next || lsn >= std::max(end, next + 1) || !checksum_matches(record)) continue;
            found.push_back({.lsn = lsn, .payload = record});
            next = lsn + 1;
        }
    }
    return found;
}

} // namespace promtact::wal
