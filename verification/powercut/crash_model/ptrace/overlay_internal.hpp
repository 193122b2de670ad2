// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A copy-on-write view of the host's files that needs no mount. A path becomes private before its
// first change. From then on it stands for its copy below upper(), and so does all below it.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>

#include "copies_internal.hpp"
#include "origins_internal.hpp"

namespace promtact::crash_model::traced {

struct Place;

/// What /proc adds to the path of a file that has lost its name.
inline constexpr std::string_view deleted_mark = " (deleted)";

/// Used by one thread at a time. All paths are absolute and have no symbolic links. A private path
/// without a copy has been removed.
class Overlay {
  public:
    struct Entry {
        std::string name{};
        std::uint64_t inode = 0;
        std::uint8_t type = 0; // as d_type
    };

    Overlay(const std::string& work, std::vector<std::string> shared);

    [[nodiscard]] const std::string& upper() const noexcept { return upper_; }
    /// None of them is below another.
    [[nodiscard]] const std::set<std::string, std::less<>>& private_paths() const noexcept {
        return private_;
    }
    /// Whether programs see exactly the host's files.
    [[nodiscard]] bool is_empty() const noexcept { return private_.empty() && dated_.empty(); }
    /// False for the work directory, shared paths, devices and the kernel's own files.
    [[nodiscard]] bool covers(std::string_view path) const;
    /// Where the file is that programs see at `path`.
    [[nodiscard]] std::string real_path(const std::string& path) const;
    /// The inverse of real_path().
    [[nodiscard]] std::string seen_path(const std::string& real) const;
    /// The same for the path that /proc has for a descriptor, which may be older than a rename.
    [[nodiscard]] std::string seen_through(const std::string& real) const;
    /// What programs should learn of a file. Empty if the kernel's answer is right.
    [[nodiscard]] std::optional<struct stat> seen_status(const Place& place) const;
    /// Whether the copy's content is no longer that of the host's file.
    [[nodiscard]] bool has_changed(const Origin& origin) const;
    /// Whether programs see other entries in this directory of the host than it has.
    [[nodiscard]] bool alters(const std::string& directory) const;
    /// What they see in any directory, without "." and "..".
    [[nodiscard]] Result<std::vector<Entry>> entries(const std::string& directory) const;

    /// Makes a path private without changing what programs see. A `hollow` copy has no content, and
    /// is for a call that discards that; settle() must follow it.
    /// Errors: out_of_range once the copies exceed `bytes_max`; by errno
    Result<void> copy_up(const std::string& path, bool hollow, std::uint64_t bytes_max);
    /// Takes a hollow copy back, unless the call has surely succeeded or the copy is gone.
    void settle(bool succeeded);
    /// Makes a path private, and leaves its copy to the caller.
    Result<void> take(const std::string& path);
    /// The caller of take() has made its copy, or left it out.
    void note_restored(const std::string& path);
    /// A call has created, removed or replaced this entry.
    void note_entry(const std::string& path, bool was_directory);
    /// A call has set the times of the mirror() of this directory.
    void note_times(const std::string& directory);
    /// This copy may lack some of its extended attributes.
    void doubt_extended(const std::string& real);
    [[nodiscard]] bool doubts_extended(const struct stat& copy) const {
        return doubted_.contains(copy.st_ino);
    }
    /// Creates a directory of the host and its parents below upper(). That makes nothing private.
    Result<void> mirror(const std::string& directory) const;
    /// Requires: neither the host nor upper() has this private path
    void forget(const std::string& path) { private_.erase(path); }
    /// Programs see the host's files again.
    Result<void> clear();

    Origins origins{};
    SpareCopies spares;

  private:
    /// What has changed about a directory that is still the host's.
    struct Dated {
        timespec modified{};
        timespec changed{};
        std::optional<timespec> accessed{};
        std::int64_t links = 0;
    };

    Result<void> copy_file(const std::string& path, const struct stat& file, bool hollow);
    [[nodiscard]] bool is_private(std::string_view path) const;
    [[nodiscard]] bool may_take(const std::string& path) const;

    std::string work_;
    std::string upper_;
    std::vector<std::string> shared_;
    std::set<std::string, std::less<>> private_{};
    std::map<std::string, Dated> dated_{};
    std::set<ino_t> doubted_{};
    std::uint64_t copied_bytes_ = 0;
    std::string hollow_{};
    std::uint64_t hollow_inode_ = 0;
};

} // namespace promtact::crash_model::traced
