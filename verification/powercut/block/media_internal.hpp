// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The contents of the modelled disk: a sparse image, and an undo log of the unflushed writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <vector>

#include <promtact/block/volume.hpp>

namespace promtact::block {

inline constexpr std::uint64_t page_bytes = 4096;

class Media {
  public:
    /// When more than `cache_bytes` are unflushed, the oldest writes become durable.
    explicit Media(std::uint64_t cache_bytes = std::uint64_t{64} << 20)
        : cache_bytes_(cache_bytes) {}

    /// Returns whether the bytes include a flipped bit.
    bool read(std::uint64_t offset, std::span<std::byte> into) const;
    /// A write without power is readable until the cut, and never survives it.
    void write(std::uint64_t offset, std::span<const std::byte> bytes, bool powered);
    /// Requires: no write without power since the last cut
    void flush();
    Cut cut(Keep keep, std::uint64_t seed);
    /// Flips a bit of a nonzero byte in a page that starts in the range. False if there is none.
    bool flip_bit(std::uint64_t offset, std::uint64_t length, std::uint64_t seed);
    /// Visits the nonzero pages as the last cut left them, or the last one before pin(true).
    void each_page_at_cut(
        const std::function<void(std::uint64_t offset, std::span<const std::byte>)>& visit,
        bool pinned = false) const;
    void pin(bool pinned);
    [[nodiscard]] bool has_unflushed_writes() const noexcept { return !unflushed_.empty(); }
    [[nodiscard]] std::uint64_t unflushed_bytes() const noexcept { return unflushed_bytes_; }
    [[nodiscard]] std::uint64_t memory_bytes() const noexcept;

  private:
    using Bytes = std::vector<std::byte>;
    struct Write {
        std::uint64_t offset = 0;
        Bytes before{};
        Bytes after{}; // empty for a write without power
    };

    void store(std::uint64_t offset, std::span<const std::byte> bytes);

    std::uint64_t cache_bytes_;
    std::map<std::uint64_t, Bytes> pages_{};  // by offset; a missing page is zero
    std::map<std::uint64_t, Bytes> at_cut_{}; // pages changed since the cut; empty means zero
    std::uint64_t at_cut_bytes_ = 0;
    bool pinned_ = false;
    std::map<std::uint64_t, Bytes> at_pin_{}; // likewise, from the pinned cut to the last
    std::uint64_t at_pin_bytes_ = 0;
    std::deque<Write> unflushed_{};
    std::uint64_t unflushed_bytes_ = 0;
    std::set<std::uint64_t> flipped_{};
};

} // namespace promtact::block
