// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Paths that must not leave a directory.
#pragma once

#include <filesystem>
#include <string>

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <linux/openat2.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/sandbox/file_tree.hpp>

namespace promtact::sandbox {

/// `resolve` is RESOLVE_IN_ROOT, or RESOLVE_BENEATH, under which a path that leaves `directory`
/// fails with EXDEV. Sets errno if the result is empty.
inline UniqueFd
open_confined(int directory, const std::filesystem::path& path, int flags, std::uint64_t resolve) {
    open_how how{static_cast<unsigned>(flags | O_CLOEXEC), 0, resolve | RESOLVE_NO_MAGICLINKS};
    const char* name = path.empty() ? "." : path.c_str();
    long fd = -1;
    // EAGAIN: a rename or a mount anywhere on the host raced with a ".." in the path.
    for (int attempts = 0; attempts < 1000; ++attempts) {
        fd = ::syscall(SYS_openat2, directory, name, &how, sizeof how);
        if (fd >= 0 || errno != EAGAIN) break;
    }
    return UniqueFd(static_cast<int>(fd));
}

/// Without ".", ".." and outer slashes, by spelling alone: "/a/../../b/" gives "b".
std::filesystem::path cleaned(const std::filesystem::path& name);

/// Reaches the open file, even after a mount has covered it.
inline std::filesystem::path descriptor_path(const UniqueFd& fd) {
    return "/proc/thread-self/fd/" + std::to_string(fd.get());
}

} // namespace promtact::sandbox
