// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a power cut did to a program's files: the tree that the program saw, against the tree after
// recovery. Nothing here writes to the file system, not even an access time, or starts write-back.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::block {

/// The hash of 4,096 bytes of a file, or of fewer at its end.
struct BlockHash {
    std::uint64_t offset = 0;
    std::uint64_t hash = 0;
};

/// A file, directory or other inode.
struct FileState {
    std::string identity{}; // survives renames and mounts; differs when an inode number is reused
    std::uint64_t inode = 0;
    std::filesystem::file_type type{};
    std::uint64_t size = 0;
    std::int64_t changed_ns = 0; // ctime
    // Only capture_tree() sets the rest.
    bool inherited = false; // it was in the durable tree, under any name
    bool partial = false;   // it has changed, and `blocks` does not cover all of it
    std::vector<BlockHash> blocks{};
};

/// By path, relative to the root. The root itself is "".
using FileTree = std::map<std::string, FileState>;

/// Reads no file's content. Requires: root, or the owner of the files; no concurrent changes
/// Errors: out_of_range beyond 200,000 names; those of reading a directory.
Result<FileTree> list_tree(const std::filesystem::path& root);

/// list_tree(), and hashes of the files that have changed since `durable` was listed after the last
/// mount. It hashes their cached pages, and up to 8 MiB that it must read from the disk.
/// Call it when the program is dead, and after Volume::release(): a held disk answers no read.
/// It hashes at most `bytes_max` in all, and the files that changed last first.
Result<FileTree> capture_tree(
    const std::filesystem::path& root, const FileTree& durable = {},
    std::uint64_t bytes_max = UINT64_MAX);

/// One difference between two trees.
struct FileChange {
    /// `partly_compared` is no difference, but a large file that may hide one.
    enum class Kind : std::uint8_t { rename_undone, name, content, partly_compared };
    Kind kind{};
    std::string sentence{}; // such as "the cut undid the rename of `tmp` to `db`"
};

/// The differences between a captured tree and the files now below `root`. Contents differ in whole
/// blocks. Control characters in names are escaped. Call it before a program has opened the
/// recovered files. Errors: those of list_tree().
Result<std::vector<FileChange>>
find_changes(const FileTree& before, const std::filesystem::path& root);
/// The paths that the sentences of find_changes() name, except for files in which no difference was
/// found.
Result<std::set<std::string>>
changed_paths(const FileTree& before, const std::filesystem::path& root);

} // namespace promtact::block
