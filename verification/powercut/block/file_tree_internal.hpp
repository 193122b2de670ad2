// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include <promtact/block/file_changes.hpp>

namespace promtact::block {

/// The paths of each identity. Hard links have several.
using PathIndex = std::multimap<std::string, std::string>;
PathIndex paths_by_identity(const FileTree& tree);

/// The tree's key for the directory that holds `path`.
std::string parent_of(const std::string& path);
/// Null unless `path` names the inode with this identity.
const FileState*
find_inode(const FileTree& tree, const std::string& path, const std::string& identity);

struct Difference {
    std::uint64_t bytes = 0;
    std::uint64_t first_block = 0; // its offset
};
/// The hashed blocks that `file` still has room for, but with other content.
Difference
differing_blocks(const FileState& before, const std::filesystem::path& file, std::uint64_t size);

} // namespace promtact::block
