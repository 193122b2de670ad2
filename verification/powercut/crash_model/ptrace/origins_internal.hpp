// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A descriptor or a working directory that is older than its file's copy still leads to the host's
// file. This follows each copy through the program's renames, so that both can be matched.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include <sys/stat.h>

#include <promtact/base/unique_fd.hpp>

namespace promtact::crash_model::traced {

/// A file of the host that has been copied.
struct Origin {
    std::string host{};
    struct stat status {};
    std::string now{}; // where programs see the copy, or last saw it
    bool removed = false;
    bool written = false;              // opened for writing, or truncated
    std::optional<struct stat> last{}; // of the copy, when it was about to lose a name
    UniqueFd held{};                   // that copy, if the program may still write to it
};

/// All paths are as programs see them.
class Origins {
  public:
    void add(const std::string& host, const struct stat& status);
    /// Undoes add().
    void drop(const std::string& host);
    /// These return null for other files.
    [[nodiscard]] const Origin* of_host(const std::string& host) const;
    [[nodiscard]] const Origin* of_copy(const std::string& path) const;
    /// The written file of which the host's file with this status is another hard link.
    [[nodiscard]] const Origin* of_twin(const struct stat& status) const;
    /// For a descriptor of a copy that has lost the name by which it was opened.
    [[nodiscard]] const Origin* of_unnamed(ino_t copy) const;
    [[nodiscard]] bool has_twins() const noexcept { return !twins_.empty(); }

    /// A call is about to remove or replace this file, which may be any in the overlay.
    void expect_removal(const std::string& path, const std::string& copy);
    // A call has done this. Each also applies to all below a directory.
    void note_write(const std::string& path);
    void note_link(const std::string& from, const std::string& to);
    void note_rename(const std::string& from, const std::string& to, bool exchanges);
    void note_removal(const std::string& path);

  private:
    using Names = std::map<std::string, Origin*>;
    Names extract(const std::string& path);
    void insert(const Names& names, const std::string& from, const std::string& to);

    std::map<std::string, Origin> by_host_{};
    Names by_copy_{};
    std::map<std::pair<dev_t, ino_t>, const Origin*> twins_{};
    std::map<ino_t, const Origin*> unnamed_{};
    std::deque<Origin*> held_{}; // the latest ones
    bool linked_ = false;        // a copy may have several names
};

} // namespace promtact::crash_model::traced
