// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The mounts of an Overlay: one overlayfs for each writable mount of the host.
#pragma once

#include <promtact/base/unique_fd.hpp>
#include <promtact/sandbox/overlay.hpp>

namespace promtact::sandbox {

/// A private directory that is removed with this object, or after SIGKILL by the next create().
/// Used by one thread at a time.
class UpperDirectory {
  public:
    UpperDirectory() = default;
    UpperDirectory(const UpperDirectory&) = delete;
    UpperDirectory& operator=(const UpperDirectory&) = delete;
    ~UpperDirectory();

    /// Tries /var/tmp, /tmp and the home directory. fd() stays empty if none is on a fit disk.
    void create();
    [[nodiscard]] const UniqueFd& fd() const { return directory_; }

  private:
    bool create_in(const char* place);

    UniqueFd parent_{};
    std::string name_{};
    UniqueFd directory_{}; // locked
};

/// Unlike descriptor_path(), it also works on a thread with a descriptor table of its own.
inline std::string process_path(const UniqueFd& fd) {
    return "/proc/self/fd/" + std::to_string(fd.get());
}

struct OverlayMounts {
    /// Both are empty where the host's own files appear.
    struct Cover {
        UniqueFd lower{};
        UniqueFd upper{};
    };

    UniqueFd mount_namespace{};
    UpperDirectory on_disk{}; // only if a tmpfs will not do
    UniqueFd root{};
    bool privileged = false;               // false in a user namespace
    std::map<std::string, Cover> covers{}; // by mount point
    Layer first_rights{};                  // of those mount points, before any program ran
    std::set<std::string> unprotected{};

    /// Moves the calling thread, which must end soon, into a new view of that namespace and root.
    Result<void> enter(const OverlayOptions& options, int host_mounts, int host_root);
    /// Where the host's version of `path` would be; empty if no overlayfs has that path.
    [[nodiscard]] std::filesystem::path lower_path(const std::string& path) const;
    /// Whether one overlayfs has `path` and all that is below it.
    [[nodiscard]] bool may_remove(const std::string& path) const;
};

} // namespace promtact::sandbox
