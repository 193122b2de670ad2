// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <map>

#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <linux/magic.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/sandbox/rootless.hpp>
#include <promtact/sandbox/volumes.hpp>

#include "root_path_internal.hpp"

namespace promtact::sandbox {
namespace seeding {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t volumes_max = 32;

Error refusal(const std::string& path, const std::string& why) {
    return {Errc::invalid_argument, 0, "volume \"" + path + "\" " + why};
}

// The first copy of each file that has several names.
using Copies = std::map<std::pair<dev_t, ino_t>, fs::path>;

// Sockets, pipes and devices hold no data, and are left out.
Result<void>
copy_tree(const fs::path& from, const fs::path& to, Copies& copies, const CopyFilter& wanted) {
    PROMTACT_TRY_ASSIGN(const bool included, wanted ? wanted(from) : Result<bool>(true));
    if (!included) return {};
    const auto failure = [&from](int code) {
        return Error::from_errno(code, "copy " + from.string() + " into its volume");
    };
    struct stat status {};
    if (::lstat(from.c_str(), &status) != 0) return failure(errno);
    const std::pair identity(status.st_dev, status.st_ino);
    std::error_code error;
    if (S_ISDIR(status.st_mode)) {
        PROMTACT_TRY_ASSIGN(const auto names, list_directory(from));
        if (::mkdir(to.c_str(), 0700) != 0 && errno != EEXIST) return failure(errno);
        for (const std::string& name : names)
            PROMTACT_TRY(copy_tree(from / name, to / name, copies, wanted));
    } else if (S_ISLNK(status.st_mode)) {
        fs::copy_symlink(from, to, error);
    } else if (!S_ISREG(status.st_mode)) {
        return {};
    } else if (status.st_nlink > 1 && !copies.emplace(identity, to).second) {
        fs::create_hard_link(copies.at(identity), to, error);
    } else {
        fs::copy_file(from, to, error);
    }
    if (error) return failure(error.value());
    const std::array<timespec, 2> times{status.st_atim, status.st_mtim};
    if ((!is_rootless() && ::lchown(to.c_str(), status.st_uid, status.st_gid) != 0) ||
        (!S_ISLNK(status.st_mode) && ::chmod(to.c_str(), status.st_mode & 07777U) != 0) ||
        ::utimensat(AT_FDCWD, to.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) != 0) {
        return failure(errno);
    }
    return {};
}

} // namespace
} // namespace seeding

Result<void> copy_files(
    const std::filesystem::path& from, const std::filesystem::path& to, const CopyFilter& wanted) {
    seeding::Copies copies;
    return seeding::copy_tree(from, to, copies, wanted);
}

Result<void> check_volume(const std::string& path) {
    if (!path.starts_with('/') || path.find_first_of(std::string_view("{\0", 2)) != path.npos)
        return seeding::refusal(path, "must be an absolute path without placeholders");
    const std::string clean = cleaned(path);
    const std::string top = clean.substr(0, clean.find('/'));
    if (clean.empty() || clean == "run" || clean == "etc" || clean.starts_with("run/promtact-") ||
        top == "proc" || top == "sys" || top == "dev") {
        return seeding::refusal(path, "overlaps the mounts of the sandbox");
    }
    return {};
}

Volumes::Volumes(std::span<const std::string> paths) {
    for (const std::string& path : paths)
        paths_.insert(cleaned(path));
}

std::vector<std::string> Volumes::paths() const {
    std::vector<std::string> all(paths_.size());
    std::ranges::transform(paths_, all.begin(), [](auto& path) { return "/" + path.native(); });
    return all;
}

Result<void> Volumes::add(std::span<const std::string> listed, const std::optional<Root>& root) {
    const std::filesystem::path top = root ? root->directory : "/";
    const auto add_one = [&](const std::string& name) -> Result<void> {
        const auto path = resolve_inside(top, name);
        const FileKind kind = path ? file_kind(top / *path) : FileKind::regular;
        if (kind != FileKind::directory && kind != FileKind::absent)
            return seeding::refusal(name, "is not a directory");
        PROMTACT_TRY(check_volume("/" / *path));
        paths_.insert(*path);
        return {};
    };
    for (const std::string& name : listed)
        PROMTACT_TRY(add_one(name));
    // Images also declare /run and /sys/fs/cgroup, which are on no disk.
    for (const std::string& name : root ? root->image.volumes : std::vector<std::string>{})
        static_cast<void>(add_one(name));
    if (paths_.size() <= seeding::volumes_max) return {};
    return Error{Errc::invalid_argument, 0, "there are more than 32 volumes"};
}

Result<void> Volumes::seed(
    const std::filesystem::path& store, const std::optional<Root>& root,
    const Account& owner) const {
    namespace fs = std::filesystem;
    const fs::path top = root ? root->directory : "/";
    for (const fs::path& path : paths_) {
        // A program may have put a link in the place of an inner volume.
        if (resolve_inside(store, path) != path) continue;
        fs::path to = store;
        bool created = false;
        ::mkdir(store.c_str(), 0755);
        for (const fs::path& part : path) {
            created = ::mkdir((to /= part).c_str(), 0755) == 0 && ::chmod(to.c_str(), 0755) == 0;
            if (!created && errno != EEXIST)
                return Error::from_errno(errno, "create " + to.string());
        }
        const auto source = resolve_inside(top, path);
        std::error_code ignored;
        if (source && fs::is_directory(top / *source, ignored) && fs::is_empty(to, ignored)) {
            if (store.native().starts_with((top / *source / "").native()))
                return seeding::refusal("/" / path, "contains the output directory");
            PROMTACT_TRY(copy_files(top / *source, to));
        } else if (created && ::chown(to.c_str(), owner.user, owner.group) != 0) {
            return Error::from_errno(errno, "give " + to.string() + " to " + owner.name);
        }
    }
    return {};
}

std::vector<Share> Volumes::shares(const std::filesystem::path& store) const {
    std::vector<Share> all;
    for (const std::filesystem::path& path : paths_) {
        const std::string to = "/" / path;
        if (all.empty() || !to.starts_with(all.back().to.native() + "/"))
            all.push_back({store / path, to});
    }
    return all;
}

Result<void> Volumes::create_mount_points() const {
    for (const Share& share : shares({})) {
        std::filesystem::path path;
        for (const std::filesystem::path& part : share.to) {
            if (file_kind(path /= part) != FileKind::absent) continue;
            struct statfs parent {};
            ::statfs(path.parent_path().c_str(), &parent);
            if (parent.f_type != OVERLAYFS_SUPER_MAGIC && parent.f_type != TMPFS_MAGIC) {
                return Error{
                    Errc::unsupported, 0,
                    "create " + share.to.string() + " first: no overlay can cover its parent"};
            }
            if (::mkdir(path.c_str(), 0755) != 0 || ::chmod(path.c_str(), 0755) != 0)
                return Error::from_errno(errno, "create the mount point " + path.string());
        }
    }
    return {};
}

int bind_shares(std::span<const Share> shares) noexcept {
    if (shares.empty()) return 0;
    std::array<char, 4096> here{}; // it may be inside a share
    if (::syscall(SYS_getcwd, here.data(), here.size()) < 0) return errno;
    for (const Share& share : shares) {
        if (::mount(share.from.c_str(), share.to.c_str(), nullptr, MS_BIND, nullptr) != 0)
            return errno;
    }
    return ::chdir(here.data()) == 0 ? 0 : errno;
}

} // namespace promtact::sandbox
