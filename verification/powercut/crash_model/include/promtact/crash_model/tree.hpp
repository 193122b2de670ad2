// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A file system in memory, the operations that change it, and a recording of them.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/crash_model/content.hpp>
#include <promtact/crash_model/stack.hpp>

namespace promtact::crash_model {

/// Numbers are never reused, and 0 is no file.
using Inode = std::uint32_t;
inline constexpr Inode root_inode = 1;
inline constexpr std::uint64_t file_bytes_max = std::uint64_t{1} << 44;

/// What an operation does. The comments name the members of Op that it uses besides `inode`.
enum class Call : std::uint8_t {
    create,       // directory (0 for O_TMPFILE), name, mode, uid, gid; data is a symlink's target
    link,         // directory, name
    unlink,       // directory, name; also rmdir
    rename,       // directory, name, to_directory, to_name; other is the file that it replaces
    exchange,     // the same
    write,        // offset, length, data; without data it punches a hole, or zeroes if mode is set
    truncate,     // length is the new size
    allocate,     // the same, by fallocate, which reserves the blocks from offset on
    chmod,        // mode, uid, gid; also chown
    set_xattr,    // name, data
    remove_xattr, // name
    set_time,     // time_ns is the mtime, offset the atime, and length the ctime
    sync,         // offset, length, began
    sync_all,     // sync() or syncfs()
    write_back,   // offset, length: sync_file_range(), which makes nothing durable
    acknowledge,  // data is the line, without its end
    kill,         // SIGKILL, and a restart in the same boot
    error,        // attempt and its members, error; data is the part that was not written
    read,         // only as an attempt: offset, length (0: no call), began is Access::skipped
    close,        // only as the attempt of an error, or of a failed sync if it drops data
    reserve,      // offset, length: blocks, by a fallocate that keeps the size
    release,      // offset, length: reserved blocks at or beyond the end of the file
    open,         // only as the attempt of an error: the file existed
};

/// One event of a recording.
struct Op {
    Call call = Call::kill;
    bool mapped = false;    // write: the kernel wrote back pages of a shared mapping
    bool direct = false;    // write: O_DIRECT
    bool data_only = false; // sync: fdatasync, msync or O_DSYNC
    bool failed = false;    // sync: it returned EIO
    Call attempt = Call::error;
    std::uint8_t error = 0; // an errno, or 0 for a short write
    Inode inode = 0;
    Inode other = 0;
    Inode directory = 0;
    Inode to_directory = 0;
    std::uint32_t mode = 0;
    std::uint32_t uid = 0;
    std::uint32_t gid = 0;
    /// The number of operations that were complete when it was called, or that are known to have
    /// come before the stores of a mapped write.
    std::uint32_t began = 0;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    std::int64_t time_ns = 0;
    std::string_view name{};
    std::string_view to_name{};
    std::string_view data{};
    std::string_view process{};
    std::uint64_t caller = 0; // a hash of the call stack, equal between runs; 0 if unknown

    [[nodiscard]] std::int64_t called_ns() const noexcept {
        return call == Call::set_time ? static_cast<std::int64_t>(length) : time_ns;
    }
    [[nodiscard]] bool changes_names() const noexcept { return call <= Call::exchange; }
    [[nodiscard]] bool changes_data() const noexcept {
        return call >= Call::write && call <= Call::allocate;
    }
    [[nodiscard]] bool changes_attributes() const noexcept {
        return call >= Call::chmod && call <= Call::set_time;
    }
    /// Whether a crash can lose it.
    [[nodiscard]] bool mutates() const noexcept { return call <= Call::set_time; }
    [[nodiscard]] bool syncs() const noexcept {
        return call == Call::sync || call == Call::sync_all;
    }
};

/// A name in a directory. The hash orders them, and is an offset that stays valid for readdir.
struct Name {
    std::uint64_t hash = 0;
    std::string_view text{};

    static Name of(std::string_view text) noexcept;
    friend auto operator<=>(const Name&, const Name&) = default;
};

/// What only fsync() makes durable.
struct Attributes {
    std::uint32_t mode = 0;
    std::uint32_t uid = 0;
    std::uint32_t gid = 0;
    std::map<std::string_view, std::string_view> extended{};
};

/// A file of any type.
struct Node {
    Attributes attributes{};
    std::int64_t time_ns = 0;
    std::int64_t access_ns = 0; // for these two, 0 stands for time_ns
    std::int64_t change_ns = 0;
    std::uint32_t links = 0;
    std::uint32_t subdirectories = 0;
    Inode parent = 0; // with `name`: where it was last linked
    std::string_view name{};
    Content content{};
    std::map<Name, Inode> entries{};
    Content reserved{}; // its extents are blocks that the file owns even without data

    [[nodiscard]] bool is_directory() const noexcept;
};

/// Copies share the nodes that neither has changed, and may be used by different threads.
/// Lifetime: names and data stay in the arenas of the recordings that produced the tree.
class Tree {
  public:
    /// An empty root directory.
    Tree();

    /// Requires: the file system would have accepted the operation
    void apply(const Op& op);
    /// Requires: contains(inode)
    [[nodiscard]] const Node& operator[](Inode inode) const;
    Node& edit(Inode inode);
    [[nodiscard]] bool contains(Inode inode) const noexcept;
    [[nodiscard]] Inode next_inode() const noexcept { return static_cast<Inode>(nodes_.size()); }
    /// 0 if there is no such entry.
    [[nodiscard]] Inode find(Inode directory, std::string_view name) const;
    /// The file's latest name, from the root, without a leading slash.
    [[nodiscard]] std::string path_of(Inode inode) const;
    /// Visits every name below the root, parents first.
    void walk(const std::function<
              void(const std::string& path, Inode directory, std::string_view name, Inode inode)>&
                  visit) const;

  private:
    void attach(Inode directory, std::string_view name, Inode inode, std::int64_t time_ns);
    void detach(Inode directory, std::string_view name, std::int64_t time_ns);

    std::vector<std::shared_ptr<Node>> nodes_{}; // shared with copies until one of them writes
};

/// Applies an operation for which changes_data() holds.
void apply_data(Content& content, const Op& op);

/// A tree with the memory that it refers to.
struct Image {
    Tree tree{};
    std::vector<std::shared_ptr<Arena>> arenas{}; // shared with the images derived from this one

    /// Memory that lives as long as this image or any copy of it.
    Arena& add_arena();
};

/// A call that changes nothing, but can fail: the opening of an existing file, a read of stored
/// data, or the close of a written file.
struct Access {
    Call call = Call::read;
    Inode inode = 0;
    std::uint32_t point = 0;   // the number of operations before it
    std::uint64_t name = 0;    // name_key() of the file
    std::uint64_t skipped = 0; // earlier such calls on files with that key
    std::uint64_t skipped_on_any_file = 0;
    std::uint64_t caller = 0;
    bool continues = false; // read: it follows one of an earlier part of the file
    bool unsynced = false;  // close: an error would drop data
};

/// File operations and acknowledgements in one order. `start` is durable, and owns their memory.
struct Recording {
    Image start{};
    std::vector<Op> ops{};
    std::set<Inode> read{}; // the files of `start` that were read
    std::string declined{}; // the latest call that failed because the recorder lacks it
    std::map<std::uint64_t, Stack> stacks{}; // by Op::caller
    std::vector<Access> accesses{};          // see RecordOptions
    /// The numbers of operations at which a thread was stopped after a store; see RecordOptions.
    std::vector<std::uint32_t> store_points{};

    /// The files after all operations.
    [[nodiscard]] Image end() const;
};

/// The acknowledged lines, with their ends.
std::string lines_of(const std::vector<Op>& ops);

} // namespace promtact::crash_model
