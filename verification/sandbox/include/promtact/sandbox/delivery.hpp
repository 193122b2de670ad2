// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Applies the changes of an overlay to the host, all or none, and destroys nothing that it has.
#pragma once

#include <promtact/sandbox/host_file.hpp>

namespace promtact::sandbox {

/// A file for the host, or its removal.
struct Delivery {
    LayerFile file{};
    Attributes attributes{};
    bool appends = false;  // the content goes after that of the host's file
    std::string same_as{}; // an earlier path of the same Deliveries, of which this is a hard link
};
/// By absolute path, without symbolic links.
using Deliveries = std::map<std::string, Delivery>;

/// A private directory for the files that the host lost or did not get. It is created on first use,
/// as `stem` with the first free number. Files keep their owners, modes and ACLs. For one thread.
class KeptFiles {
  public:
    explicit KeptFiles(std::filesystem::path stem) : stem_(std::move(stem)) {}
    KeptFiles(const KeptFiles&) = delete;
    KeptFiles& operator=(const KeptFiles&) = delete;
    /// Gives the directories to the invoking user, who could until now have redirected our writes.
    ~KeptFiles();

    /// Where the subdirectory `part` has the host's `path`. Creates its parents. Errors: by errno
    Result<std::filesystem::path> place(const std::string& part, const std::filesystem::path& path);
    /// Saves changes in `part`: below `written` and `appended`, and as empty files below `removed`.
    Result<void> save(const std::string& part, const Deliveries& changes);
    /// Empty until the first use.
    [[nodiscard]] const std::filesystem::path& directory() const noexcept { return directory_; }

  private:
    friend Result<std::vector<std::string>> deliver(const Deliveries& changes, KeptFiles& kept);

    Result<void> create();

    std::filesystem::path stem_;
    std::filesystem::path directory_{};
    std::vector<std::filesystem::path> for_invoker_{};
};

/// Creates `at`, which only its owner can open until it has its ACL. Errors: by errno
Result<void> create_file(const std::filesystem::path& at, const Delivery& delivery);

/// Returns the paths whose previous files are now in the part `previous` of `kept`. Follows no
/// symbolic link. The work is done by a process that finishes even if the caller is killed.
/// Errors: by errno, after all was undone; corrupt if that failed too
Result<std::vector<std::string>> deliver(const Deliveries& changes, KeptFiles& kept);

} // namespace promtact::sandbox
