// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A tree as ordinary files. Nothing here follows a symbolic link, and no program may run meanwhile.
#pragma once

#include <functional>
#include <set>
#include <string>

#include <promtact/base/unique_fd.hpp>
#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model::traced {

/// Removes an entry with all below it, whatever their modes. It enters no other file system.
Result<void> remove_tree(int directory, const std::string& name);
/// Opens a file of ours, even if its mode forbids that.
UniqueFd open_anyway(const char* path, int access);
/// A tree has 0 for our own user and group, as it does under FUSE without root.
Attributes attributes_of(const struct stat& status);
/// Visits each run of pages in which the file differs from `content`, up to the size of that.
Result<void> compare_pages(
    int file, const Content& content,
    const std::function<void(std::uint64_t offset, std::string_view bytes)>& visit);

/// Used by one thread at a time.
class RealTree {
  public:
    explicit RealTree(std::string path) : path_(std::move(path)) {}

    /// After a successful verify(), it writes only the files that differ.
    Result<void> show(const Tree& wanted);
    /// Compares names, types, modes and sizes, and the bytes of each file that is in `written` or
    /// has a new change time. Errors: unsupported, naming a difference
    Result<void> verify(Image recorded, const std::set<Inode>& written);

  private:
    Result<void> show_directory(
        int directory, const Tree& wanted, Inode inode, Inode old, const std::string& path);
    Result<void> create(int directory, const std::string& path, const Node& node, Inode inode);
    Result<void> verify_file(
        const std::string& path, const Tree& tree, Inode inode, const std::set<Inode>& written);

    std::string path_;
    std::optional<Image> shown_{};
    std::map<Inode, std::string> first_names_{}; // of files with hard links
    std::map<Inode, std::int64_t> change_times_{};
    std::map<Inode, std::uint64_t> name_counts_{};
};

} // namespace promtact::crash_model::traced
