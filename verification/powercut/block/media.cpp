// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstring>

#include <promtact/base/choice.hpp>

#include "media_internal.hpp"

namespace promtact::block {
namespace {

bool all_zero(std::span<const std::byte> bytes) {
    return bytes.empty() || (bytes[0] == std::byte{} &&
                             std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

// Calls visit(position within the range, length) for each piece between multiples of `unit`.
template <class Visit>
void each_piece(std::uint64_t offset, std::uint64_t length, std::uint64_t unit, Visit visit) {
    for (std::uint64_t done = 0; done < length;) {
        const std::uint64_t size = std::min(length - done, unit - (offset + done) % unit);
        visit(done, size);
        done += size;
    }
}

std::uint64_t atomic_bytes(Keep keep) {
    if (keep == Keep::sectors_512) return 512;
    return keep == Keep::sectors_4096 ? 4096 : UINT64_MAX;
}

// One missing write among many exposes other bugs than one survivor does, so the share varies.
std::uint64_t percent_kept(Keep keep, std::uint64_t seed) {
    if (keep == Keep::nothing) return 0;
    if (keep == Keep::everything) return 100;
    constexpr std::array<std::uint64_t, 4> shares{20, 50, 50, 85};
    return ChoiceStream(seed, Purpose::disk_tear, 1).pick({}, std::span(shares));
}

} // namespace

std::string_view to_string(Keep keep) noexcept {
    constexpr std::array<std::string_view, 5> names{
        "nothing", "everything", "whole-writes", "4096", "512"};
    return names[static_cast<std::size_t>(keep)];
}

Keep draw_keep(std::uint64_t seed) noexcept {
    return static_cast<Keep>(ChoiceStream(seed, Purpose::disk_tear, 2).below({}, 5));
}

bool Media::read(std::uint64_t offset, std::span<std::byte> into) const {
    each_piece(offset, into.size(), page_bytes, [&](std::uint64_t at, std::uint64_t size) {
        const std::uint64_t within = (offset + at) % page_bytes;
        const auto page = pages_.find(offset + at - within);
        if (page == pages_.end()) {
            std::fill_n(&into[at], size, std::byte{});
        } else {
            std::copy_n(&page->second[within], size, &into[at]);
        }
    });
    const auto flipped = flipped_.lower_bound(offset);
    return flipped != flipped_.end() && *flipped < offset + into.size();
}

void Media::store(std::uint64_t offset, std::span<const std::byte> bytes) {
    each_piece(offset, bytes.size(), page_bytes, [&](std::uint64_t at, std::uint64_t size) {
        const std::uint64_t within = (offset + at) % page_bytes;
        const std::uint64_t start = offset + at - within;
        if (!pages_.contains(start) && all_zero(bytes.subspan(at, size))) return;
        Bytes& page = pages_[start];
        if (at_cut_.try_emplace(start, page).second) at_cut_bytes_ += page.size();
        page.resize(page_bytes);
        std::copy_n(&bytes[at], size, &page[within]);
        if (all_zero(page)) pages_.erase(start);
    });
    flipped_.erase(flipped_.lower_bound(offset), flipped_.lower_bound(offset + bytes.size()));
}

void Media::write(std::uint64_t offset, std::span<const std::byte> bytes, bool powered) {
    // Zeros over zeros change nothing. mkfs writes many of them.
    const auto next = pages_.lower_bound(offset - offset % page_bytes);
    if ((next == pages_.end() || next->first >= offset + bytes.size()) && all_zero(bytes)) return;
    Write& entry = unflushed_.emplace_back(Write{offset, Bytes(bytes.size()), {}});
    read(offset, entry.before);
    if (powered) entry.after.assign(bytes.begin(), bytes.end());
    unflushed_bytes_ += bytes.size();
    store(offset, bytes);
    while (powered && unflushed_bytes_ > cache_bytes_) {
        unflushed_bytes_ -= unflushed_.front().before.size();
        unflushed_.pop_front();
    }
}

void Media::flush() {
    PROMTACT_ASSERT(unflushed_.empty() || !unflushed_.back().after.empty());
    unflushed_.clear();
    unflushed_bytes_ = 0;
}

Cut Media::cut(Keep keep, std::uint64_t seed) {
    for (auto entry = unflushed_.rbegin(); entry != unflushed_.rend(); ++entry)
        store(entry->offset, entry->before);
    const ChoiceStream fate(seed, Purpose::disk_tear, 0);
    const std::uint64_t percent = percent_kept(keep, seed);
    ChoicePosition piece;
    Cut cut;
    for (const Write& entry : unflushed_) {
        const std::span<const std::byte> bytes = entry.after;
        std::uint64_t kept = 0;
        const auto decide = [&](std::uint64_t at, std::uint64_t size) {
            // ext4 does not mount with a torn superblock, so its two sectors share one fate.
            constexpr std::uint64_t second_half_of_superblock = 1536;
            if (at == 0 || entry.offset + at != second_half_of_superblock) ++piece.value;
            if (fate.below(piece, 100) >= percent) return;
            store(entry.offset + at, bytes.subspan(at, size));
            kept += size;
        };
        each_piece(entry.offset, bytes.size(), atomic_bytes(keep), decide);
        cut.unflushed_bytes += bytes.size();
        cut.kept_bytes += kept;
        if (kept > 0 && kept < bytes.size()) ++cut.torn_writes;
    }
    unflushed_.clear();
    unflushed_bytes_ = 0;
    for (auto& [offset, page] : at_cut_) {
        const std::size_t size = page.size();
        if (pinned_ && at_pin_.try_emplace(offset, std::move(page)).second) at_pin_bytes_ += size;
    }
    at_cut_.clear();
    at_cut_bytes_ = 0;
    return cut;
}

bool Media::flip_bit(std::uint64_t offset, std::uint64_t length, std::uint64_t seed) {
    auto page = pages_.lower_bound(offset);
    const auto count = std::distance(page, pages_.lower_bound(offset + length));
    if (count == 0) return false;
    const ChoiceStream choice(seed, Purpose::corrupt_bit, 0);
    std::advance(page, choice.below({0}, static_cast<std::uint64_t>(count)));
    std::uint64_t within = choice.below({1}, page_bytes);
    while (page->second[within] == std::byte{}) // a stored page is never all zero
        within = (within + 1) % page_bytes;
    const std::uint64_t at = page->first + within;
    const std::array flipped{page->second[within] ^ (std::byte{1} << choice.below({2}, 8))};
    store(at, flipped);
    flipped_.insert(at);
    return true;
}

void Media::each_page_at_cut(
    const std::function<void(std::uint64_t, std::span<const std::byte>)>& visit,
    bool pinned) const {
    const auto older = [&](std::uint64_t offset) { return pinned && at_pin_.contains(offset); };
    for (const auto& [offset, page] : pages_)
        if (!at_cut_.contains(offset) && !older(offset)) visit(offset, page);
    for (const auto& [offset, page] : at_cut_)
        if (!page.empty() && !older(offset)) visit(offset, page);
    for (const auto& [offset, page] : at_pin_)
        if (!page.empty() && pinned) visit(offset, page);
}

void Media::pin(bool pinned) {
    pinned_ = pinned;
    at_pin_.clear();
    at_pin_bytes_ = 0;
}

std::uint64_t Media::memory_bytes() const noexcept {
    constexpr std::uint64_t overhead = 96; // a node of a container, and the allocator's headers
    return pages_.size() * page_bytes + at_cut_bytes_ + at_pin_bytes_ + 2 * unflushed_bytes_ +
           overhead * (pages_.size() + at_cut_.size() + at_pin_.size() + unflushed_.size());
}

} // namespace promtact::block
