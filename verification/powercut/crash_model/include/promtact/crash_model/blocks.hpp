// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which blocks a file owns on a file system that overwrites in place, such as ext4. Only a call
// that needs another block can meet a full disk.
#pragma once

#include <cstdint>

#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model {

/// Whether the block with this byte has been written, so that reading it needs the disk.
bool is_stored(const Node& file, std::uint64_t offset);
/// The first offset from `from` on whose block is neither written nor reserved, or else `to`.
std::uint64_t first_unallocated(const Node& file, std::uint64_t from, std::uint64_t to);
/// Whether the operation, which is yet to be applied, needs a new block for a file's data.
bool needs_blocks(const Tree& tree, const Op& op);
/// How many bytes of a write fit if it may take a last free block for its start. 0 if that does not
/// make it short. Requires: needs_blocks()
std::uint64_t short_count(const Node& file, const Op& write);
/// Applies an operation that changes data, or reserves or releases blocks.
void apply_to_file(Node& file, const Op& op);

} // namespace promtact::crash_model
