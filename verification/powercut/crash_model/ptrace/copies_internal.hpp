// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How the overlay copies the content and the attributes of a file.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <sys/stat.h>

#include <promtact/base/result.hpp>

namespace promtact::crash_model::traced {

/// A file's ACLs and extended attributes of users. The kernel's security modules manage the others.
using Extended = std::map<std::string, std::string>;

Extended extended_of(const std::string& path);
/// Also removes all others. False if the file system refuses one.
bool set_extended(const std::string& path, const Extended& wanted);
/// Gives `copy` this owner, if we may, and this mode and these times.
Result<void> copy_attributes(const struct stat& original, const std::string& copy);
/// Creates `copy` like a file that is no directory, with `file.st_size` of its bytes. Sets no
/// attributes.
Result<void> copy_node(const std::string& path, const struct stat& file, const std::string& copy);

/// Large copies that outlive their crash state, so that the next one writes only what differs.
/// `path` is always the name that programs see, and `copy` the real one.
class SpareCopies {
  public:
    explicit SpareCopies(std::string directory) : directory_(std::move(directory)) {}

    /// Takes the large files below `upper` away.
    void collect(const std::string& upper);
    /// These create `copy` with the host's content, or with `bytes`. False if they have no spare.
    [[nodiscard]] bool reuse(const std::string& path, const std::string& copy);
    [[nodiscard]] bool
    reuse(const std::string& path, const std::string& copy, std::string_view bytes);

    /// The copy is now like the host's file, which had this status before it was read.
    void note_copied(const std::string& path, const struct stat& host, const std::string& copy);
    /// A store to a mapping need not change the file's times.
    void note_mapped(const std::string& path) { fresh_.erase(path); }
    /// Whether it is a large copy that nothing has changed since note_copied().
    [[nodiscard]] bool is_unchanged(const std::string& path, const std::string& copy) const;

  private:
    struct Fresh {
        struct stat host {};
        struct stat copy {};
    };
    struct Spare {
        std::string file{};
        std::optional<struct stat> host{}; // of the file that it equals
    };

    std::optional<Spare> take(const std::string& path, const std::string& copy);

    std::string directory_;
    std::map<std::string, Fresh> fresh_{};
    std::map<std::string, Spare> spares_{};
    std::uint64_t files_ = 0;
};

} // namespace promtact::crash_model::traced
