// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <cstdlib>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact {
namespace {

std::uint32_t id_before_sudo(const char* variable, std::uint32_t otherwise) {
    const char* text = std::getenv(variable);
    if (text == nullptr || ::geteuid() != 0) return otherwise;
    const std::uint64_t id = parse_u64(text).value_or(UINT32_MAX);
    return id < UINT32_MAX ? static_cast<std::uint32_t>(id) : otherwise;
}

// What is inspected is what changes its owner, even if the name is replaced in between.
struct PinnedFile {
    UniqueFd fd;
    struct stat status {};

    explicit PinnedFile(const std::filesystem::path& path)
        : fd(::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC)) {
        if (fd && ::fstat(fd.get(), &status) != 0) fd.reset();
    }

    void give_away() const {
        const uid_t user = id_before_sudo("SUDO_UID", ::geteuid());
        const gid_t group = id_before_sudo("SUDO_GID", status.st_gid);
        static_cast<void>(::fchownat(fd.get(), "", user, group, AT_EMPTY_PATH) != 0);
    }
};

} // namespace

void give_to_invoker(const std::filesystem::path& path) {
    const PinnedFile file(path);
    const bool plain = S_ISREG(file.status.st_mode) && file.status.st_nlink == 1;
    if ((plain || S_ISDIR(file.status.st_mode)) && file.status.st_uid == ::geteuid())
        file.give_away();
}

Result<void> create_invoker_directories(const std::filesystem::path& directory) {
    std::filesystem::path path;
    for (const std::filesystem::path& part : directory) {
        path /= part;
        std::error_code error;
        if (std::filesystem::create_directory(path, error)) give_to_invoker(path);
        if (error) return Error::from_errno(error.value(), "create " + directory.string());
    }
    return {};
}

void make_private(std::span<const std::filesystem::path> paths) {
    std::map<std::pair<dev_t, ino_t>, nlink_t> names;
    std::set<std::filesystem::path> not_entered;
    for (const std::filesystem::path& path : paths) {
        const PinnedFile file(not_entered.contains(path.parent_path()) ? "" : path);
        const struct stat& status = file.status;
        const bool directory = S_ISDIR(status.st_mode);
        if (!directory) not_entered.insert(path);
        if (!file.fd) continue;
        if (!directory && ++names[{status.st_dev, status.st_ino}] < status.st_nlink) continue;
        const bool device = S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode);
        if (!device) file.give_away();
        if (S_ISLNK(status.st_mode)) continue;
        const mode_t mode = directory ? 0700U : (status.st_mode & 0700U) | 0400U;
        ::fchmodat(AT_FDCWD, path.c_str(), device ? 0 : mode, AT_SYMLINK_NOFOLLOW);
    }
}

Result<void> create_privately(const std::function<Result<void>()>& create) {
    Result<void> created;
    std::thread([&] {
        if (::unshare(CLONE_FS) == 0) ::umask(077);
        created = create();
    }).join();
    return created;
}

bool is_world_readable(const std::filesystem::path& file) {
    std::error_code absent;
    mode_t needed = 0044;
    for (auto path = std::filesystem::canonical(file, absent); path.has_relative_path();
         path = path.parent_path()) {
        struct stat status {};
        if (::stat(path.c_str(), &status) != 0 || (status.st_mode & needed) != needed) return false;
        needed = 0011;
    }
    return !absent;
}

} // namespace promtact
