// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstring>

#include <sys/mman.h>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/content.hpp>

namespace promtact::crash_model {
namespace {

bool same_bytes(const Extent& one, const Extent& other) {
    PROMTACT_ASSERT(one.length == other.length);
    if (one.data == other.data) return true;
    if (one.data != nullptr && other.data != nullptr)
        return std::memcmp(one.data, other.data, one.length) == 0;
    const std::string_view bytes(one.data != nullptr ? one.data : other.data, one.length);
    return bytes.find_first_not_of('\0') == std::string_view::npos;
}

} // namespace

Arena::~Arena() {
    for (const std::span<char> chunk : chunks_)
        ::munmap(chunk.data(), chunk.size());
}

std::optional<std::string_view> Arena::keep(std::string_view bytes) {
    if (bytes.empty()) return std::string_view();
    if (bytes.size() > free_.size()) {
        const std::size_t size =
            bytes.size() + std::clamp<std::size_t>(bytes_, 1U << 20, 64U << 20);
        void* chunk =
            ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (chunk == MAP_FAILED) return std::nullopt;
        ::madvise(chunk, size, MADV_DONTFORK);
        free_ = chunks_.emplace_back(static_cast<char*>(chunk), size);
    }
    const std::string_view kept(free_.data(), bytes.size());
    std::memcpy(free_.data(), bytes.data(), bytes.size());
    free_ = free_.subspan(bytes.size());
    bytes_ += bytes.size();
    return kept;
}

Extent Extent::part(std::uint64_t from, std::uint64_t to) const noexcept {
    PROMTACT_ASSERT(offset <= from);
    PROMTACT_ASSERT(from <= to);
    PROMTACT_ASSERT(to <= end());
    return {from, to - from, data == nullptr ? nullptr : data + (from - offset)};
}

std::size_t Content::first_ending_after(std::uint64_t offset) const {
    if (extents_.empty() || extents_.back().end() <= offset) return extents_.size();
    const auto found = std::partition_point(
        extents_.begin(), extents_.end(), [=](const Extent& one) { return one.end() <= offset; });
    return static_cast<std::size_t>(found - extents_.begin());
}

void Content::put(const Extent& extent) {
    if (extent.length == 0) return;
    std::size_t at = first_ending_after(extent.offset);
    // Databases overwrite whole pages, which then moves no other extent.
    if (at < extents_.size() && extents_[at].offset == extent.offset &&
        extents_[at].length == extent.length) {
        extents_[at] = extent;
        return;
    }
    erase(extent.offset, extent.end());
    at = first_ending_after(extent.offset);
    extents_.insert(extents_.begin() + static_cast<std::ptrdiff_t>(at), extent);
}

void Content::erase(std::uint64_t from, std::uint64_t to) {
    if (from >= to) return;
    auto first = extents_.begin() + static_cast<std::ptrdiff_t>(first_ending_after(from));
    if (first != extents_.end() && first->offset < from) {
        const Extent whole = *first;
        *first++ = whole.part(whole.offset, from);
        if (whole.end() > to) first = extents_.insert(first, whole.part(to, whole.end()));
    }
    auto last = first;
    while (last != extents_.end() && last->end() <= to)
        ++last;
    if (last != extents_.end() && last->offset < to) *last = last->part(to, last->end());
    extents_.erase(first, last);
}

void Content::resize(std::uint64_t size) {
    erase(size, UINT64_MAX);
    size_ = size;
}

std::vector<Extent> Content::slice(std::uint64_t from, std::uint64_t to) const {
    std::vector<Extent> parts;
    for (std::size_t i = first_ending_after(from);
         from < to && i < extents_.size() && extents_[i].offset < to; ++i) {
        const Extent& one = extents_[i];
        if (one.offset > from) parts.push_back({from, one.offset - from, nullptr});
        parts.push_back(one.part(std::max(from, one.offset), std::min(to, one.end())));
        from = parts.back().end();
    }
    if (from < to) parts.push_back({from, to - from, nullptr});
    return parts;
}

void Content::read(std::uint64_t offset, std::span<char> into) const {
    for (const Extent& part : slice(offset, offset + into.size())) {
        char* target = &into[part.offset - offset];
        if (part.data == nullptr) {
            std::memset(target, 0, part.length);
        } else {
            std::memcpy(target, part.data, part.length);
        }
    }
}

std::string Content::bytes() const {
    std::string all(size_, '\0');
    read(0, all);
    return all;
}

bool Content::holds(const Extent& extent) const {
    return std::ranges::all_of(slice(extent.offset, extent.end()), [&](const Extent& part) {
        return same_bytes(part, extent.part(part.offset, part.end()));
    });
}

bool operator==(const Content& one, const Content& other) {
    return one.size() == other.size() &&
           std::ranges::all_of(
               one.slice(0, one.size()), [&](const Extent& part) { return other.holds(part); });
}

} // namespace promtact::crash_model
