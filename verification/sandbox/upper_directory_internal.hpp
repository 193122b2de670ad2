// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A place on disk for the upper layers of a user's overlays. Without root, overlayfs marks a
// removed or replaced directory with a user attribute. tmpfs has none before Linux 6.6, which gives
// EIO.
#pragma once

#include <string>

#include <promtact/base/unique_fd.hpp>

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

} // namespace promtact::sandbox
