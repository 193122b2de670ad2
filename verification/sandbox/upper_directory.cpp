// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A place on disk for the upper layers of a user's overlays. Without root, overlayfs marks a
// removed or replaced directory with a user attribute. tmpfs has none before Linux 6.6, which gives
// EIO.
#include <cstdlib>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <linux/magic.h>

#include <promtact/base/os/list_directory.hpp>

#include "overlay_mounts_internal.hpp"
#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace upper_directory {
namespace {

constexpr std::string_view prefix = "promtact-overlay-";
// Set under the lock, so a directory that has it and is not locked has lost its owner.
constexpr const char* mark = "user.promtact.overlay";

UniqueFd open_directory(const std::filesystem::path& path) {
    return UniqueFd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

void remove_abandoned(const std::filesystem::path& parent) {
    for (const std::string& name : list_directory(parent).value_or({})) {
        if (!name.starts_with(prefix)) continue;
        const UniqueFd directory = open_directory(parent / name);
        struct stat status {};
        std::error_code ignored;
        if (::fstat(directory.get(), &status) == 0 && status.st_uid == ::geteuid() &&
            ::fgetxattr(directory.get(), mark, nullptr, 0) >= 0 &&
            ::flock(directory.get(), LOCK_EX | LOCK_NB) == 0)
            std::filesystem::remove_all(parent / name, ignored);
    }
}

} // namespace
} // namespace upper_directory

UpperDirectory::~UpperDirectory() {
    std::error_code ignored;
    if (directory_) std::filesystem::remove_all(descriptor_path(parent_) / name_, ignored);
}

void UpperDirectory::create() {
    PROMTACT_ASSERT(!directory_);
    if (create_in("/var/tmp") || create_in("/tmp")) return;
    if (const char* home = ::secure_getenv("HOME")) create_in(home);
}

bool UpperDirectory::create_in(const char* place) {
    parent_ = UniqueFd(::open(place, O_PATH | O_DIRECTORY | O_CLOEXEC));
    struct statfs disk {};
    if (::fstatfs(parent_.get(), &disk) != 0 ||
        (disk.f_type != EXT4_SUPER_MAGIC && disk.f_type != XFS_SUPER_MAGIC &&
         disk.f_type != BTRFS_SUPER_MAGIC))
        return false;
    upper_directory::remove_abandoned(descriptor_path(parent_));
    std::string path = (descriptor_path(parent_) / upper_directory::prefix).string() + "XXXXXX";
    if (::mkdtemp(path.data()) == nullptr) return false;
    name_ = std::filesystem::path(path).filename();
    directory_ = upper_directory::open_directory(path);
    if (::flock(directory_.get(), LOCK_EX) == 0 &&
        ::fsetxattr(directory_.get(), upper_directory::mark, "", 0, 0) == 0)
        return true;
    directory_.reset();
    ::rmdir(path.c_str());
    return false;
}

} // namespace promtact::sandbox
