// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A tree outside memory: as a file of our own, and on a real file system.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model {

/// Operations that build the tree from an empty one, with the same inode numbers and times.
std::vector<Op> operations_of(const Tree& tree);

/// The format `promtact-state/1`.
std::string encode(const Tree& tree);
/// Errors: format if the bytes are something else; corrupt, with the offset of the damage.
Result<Image> decode(std::string_view bytes);

/// Tells the files of a replay, also after a remount.
struct Originals {
    std::map<std::string, Inode> by_handle{};
    std::set<Inode> wanted{}; // the files whose bytes are read
};

/// Repeats operations on a real file system, which must support file handles.
class Replayer {
  public:
    /// `root` stands for the tree's root. Creating a directory that exists there adopts it.
    static Result<Replayer> open(const std::filesystem::path& root);

    /// Operations on a file that is already deleted are skipped, and so are failed syncs.
    Result<void> apply(const Op& op);
    /// Makes a call that failed in the recording. True if the file system gives the same answer. Of
    /// a file's sync only the write-back is done, since a failed journal would end the replay.
    bool fails_alike(const Op& op);
    /// Sends part of a file to the disk and waits, as the kernel may at any time. Nothing is
    /// flushed. A length of 0 is the rest of the file.
    Result<void> write_back(Inode inode, std::uint64_t offset, std::uint64_t length);
    /// The same, without the wait.
    Result<void> start_write_back(Inode inode, std::uint64_t offset, std::uint64_t length);
    /// Of every file that was created, with none wanted.
    [[nodiscard]] Originals originals() const;

  private:
    Replayer() = default;
    Result<void> remember(Inode inode, int directory, const std::string& name);
    [[nodiscard]] UniqueFd reopen(Inode inode, int flags) const;
    Result<void> change_names(const Op& op);
    Result<void> create(const Op& op, int directory, const std::string& name);
    Result<void> change_file(const Op& op);

    UniqueFd root_{};
    std::map<Inode, std::vector<std::uint64_t>> handles_{};
    std::map<Inode, UniqueFd> unnamed_{};
    Inode open_inode_ = 0; // stays open between writes, since ext4 acts on close()
    UniqueFd open_{};
    bool sync_failed_ = false; // since the last syncfs()
};

/// The names, attributes and bytes of a real directory, as the directory `name` in the root of a
/// tree. With `originals`, files have the inode numbers of the recording that was replayed.
/// Errors: those of reading; out_of_range beyond `bytes_max`.
Result<Image> read_image(
    const std::filesystem::path& real, std::string_view name, std::uint64_t bytes_max,
    const Originals* originals = nullptr);

} // namespace promtact::crash_model
