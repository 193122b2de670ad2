// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/blocks.hpp>
#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {
namespace {

// The end of the blocks of an extent that touches the block with `offset`. 0 if there is none.
std::uint64_t covered_until(const Content& content, std::uint64_t offset, bool needs_data) {
    const std::uint64_t block = offset - offset % page_bytes;
    const std::vector<Extent>& extents = content.extents();
    auto one = std::ranges::upper_bound(extents, block, {}, &Extent::end);
    for (; one != extents.end() && one->offset < block + page_bytes; ++one)
        if (!needs_data || one->data != nullptr) return whole_pages(one->end());
    return 0;
}

bool owns_block(const Node& file, std::uint64_t offset) {
    return first_unallocated(file, offset, offset + 1) > offset;
}

void reserve_blocks(Node& file, std::uint64_t from, std::uint64_t to) {
    PROMTACT_ASSERT(from <= to);
    from -= from % page_bytes;
    file.reserved.put({from, whole_pages(to) - from});
}

// A block that is cleared only in part stays, even if that part was all its data.
void free_blocks(Node& file, const Op& op, std::uint64_t from, std::uint64_t to) {
    std::vector<std::uint64_t> kept;
    for (const std::uint64_t edge : {from, to})
        if (edge % page_bytes != 0 && owns_block(file, edge)) kept.push_back(edge);
    apply_data(file.content, op);
    file.reserved.erase(whole_pages(from), to - to % page_bytes);
    for (const std::uint64_t edge : kept)
        if (!owns_block(file, edge)) reserve_blocks(file, edge, edge + 1);
}

std::uint64_t end_of_range(const Op& op) {
    return op.call == Call::allocate ? op.length : op.offset + op.length;
}

} // namespace

bool is_stored(const Node& file, std::uint64_t offset) {
    return covered_until(file.content, offset, true) != 0;
}

std::uint64_t first_unallocated(const Node& file, std::uint64_t from, std::uint64_t to) {
    while (from < to) {
        const std::uint64_t next = std::max(
            covered_until(file.content, from, true), covered_until(file.reserved, from, false));
        if (next == 0) return from;
        PROMTACT_ASSERT(next > from);
        from = next;
    }
    return to;
}

bool needs_blocks(const Tree& tree, const Op& op) {
    const bool writes = op.call == Call::write && !op.data.empty();
    if (!writes && op.call != Call::allocate && op.call != Call::reserve) return false;
    return first_unallocated(tree[op.inode], op.offset, end_of_range(op)) < end_of_range(op);
}

std::uint64_t short_count(const Node& file, const Op& write) {
    if (write.call != Call::write || write.direct) return 0;
    const std::uint64_t end = end_of_range(write);
    const std::uint64_t stop = first_unallocated(file, whole_pages(write.offset + 1), end);
    return stop < end ? stop - write.offset : 0;
}

void apply_to_file(Node& file, const Op& op) {
    if (op.call == Call::release) return file.reserved.erase(op.offset, end_of_range(op));
    if (op.call == Call::truncate && op.length <= file.content.size())
        return free_blocks(file, op, op.length, file_bytes_max);
    const bool zeroes = op.call == Call::write && op.data.empty();
    if (zeroes && op.mode == 0) return free_blocks(file, op, op.offset, end_of_range(op));
    if (zeroes || op.call == Call::allocate || op.call == Call::reserve)
        reserve_blocks(file, op.offset, end_of_range(op));
    if (op.call != Call::reserve) apply_data(file.content, op);
}

} // namespace promtact::crash_model
