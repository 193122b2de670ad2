// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which file a path or a descriptor of a stopped thread stands for. The kernel is asked each time,
// so it does not matter how the program came by a descriptor.
#pragma once

#include <string>
#include <string_view>

#include <sys/stat.h>

#include <promtact/base/os/path_prefix.hpp>

#include "overlay_internal.hpp"
#include "tracer_internal.hpp"

namespace promtact::crash_model::traced {

struct Place {
    int error = 0;       // the call fails with this errno before it gets there
    std::string path{};  // without symbolic links, or as /proc shows a pipe or a deleted file
    std::string link{};  // in /proc, if a descriptor leads there
    bool detour = false; // the way leads through the overlay, which the kernel does not know

    [[nodiscard]] const char* reach() const { return (link.empty() ? path : link).c_str(); }
    /// All zeros if there is no such file.
    [[nodiscard]] struct stat status() const;
    [[nodiscard]] std::string_view parent() const {
        return std::string_view(path).substr(0, path.rfind('/'));
    }
    [[nodiscard]] std::string_view name() const {
        return std::string_view(path).substr(path.rfind('/') + 1);
    }
};

/// `fd` may be AT_FDCWD.
Place place_of(Stop& stop, int fd);
/// The last part need not exist. `in_root` is RESOLVE_IN_ROOT.
Place place_of(
    Stop& stop, const Overlay& overlay, int fd, std::string path, bool follows,
    bool in_root = false);
Place place_of(Stop& stop, const Overlay& overlay, const FileArgument& file, bool in_root = false);

/// What /proc says about a descriptor.
class FdInfo {
  public:
    FdInfo(int thread, int fd);
    [[nodiscard]] std::optional<std::int64_t> field(std::string_view name, int base = 10) const;
    [[nodiscard]] std::uint64_t position() const {
        return static_cast<std::uint64_t>(field("pos").value_or(0));
    }
    [[nodiscard]] int flags() const { return static_cast<int>(field("flags", 8).value_or(0)); }

  private:
    std::string text_;
};

/// Whether the path is in the directory that /proc has for a traced thread.
bool is_of_own_process(const Stop& stop, std::string_view path);
/// Empty, with errno set, if that is no symbolic link.
std::string link_target(int directory, const char* path);

} // namespace promtact::crash_model::traced
