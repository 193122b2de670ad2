// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <filesystem>
#include <string>
#include <thread>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <promtact/base/os/sys.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact {
namespace {

constexpr int directory_flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
// A process that was just killed holds its descriptors until its I/O has ended.
constexpr std::chrono::milliseconds claim_patience{1000};

struct InodeId {
    dev_t device = 0;
    ino_t inode = 0;
    friend bool operator==(const InodeId&, const InodeId&) = default;
};

Result<InodeId> inode_id(int fd) {
    struct stat status {};
    if (::fstat(fd, &status) != 0) return Error::from_errno(errno, "stat a data directory");
    return InodeId{status.st_dev, status.st_ino};
}

std::string descriptor_path(int fd) {
    std::error_code failed;
    const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), failed);
    return failed ? "the data directory" : path.string();
}

Error descriptor_error(int sys_errno, const char* action, int fd) {
    return Error::from_errno(sys_errno, action + descriptor_path(fd));
}

} // namespace

Result<void> lock_descriptor(int fd, LockMode mode, std::chrono::milliseconds patience) {
    const auto end = std::chrono::steady_clock::now() + patience;
    while (sys().flock(fd, (mode == LockMode::shared ? LOCK_SH : LOCK_EX) | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK && errno != EINTR) return descriptor_error(errno, "lock ", fd);
        if (std::chrono::steady_clock::now() >= end) {
            return Error{
                Errc::busy, EWOULDBLOCK,
                descriptor_path(fd) + " is open in another process; stop it first"};
        }
        std::this_thread::sleep_for(std::chrono::milliseconds{5});
    }
    return {};
}

Result<void> sync_ancestors(int directory) {
    UniqueFd held;
    for (int child = directory;; child = held.get()) {
        UniqueFd parent{sys().openat(child, "..", directory_flags, 0)};
        if (!parent && (errno == EACCES || errno == EPERM)) return {};
        if (!parent) return descriptor_error(errno, "open the parent of ", child);
        PROMTACT_TRY_ASSIGN(const InodeId below, inode_id(child));
        PROMTACT_TRY_ASSIGN(const InodeId above, inode_id(parent.get()));
        if (above == below || above.device != below.device) return {};
        while (sys().fsync(parent.get()) != 0) {
            if (errno != EINTR) return descriptor_error(errno, "fsync directory ", parent.get());
        }
        held = std::move(parent);
    }
}

Result<UniqueFd> lock_data_directory(const std::string& path, bool create) {
    std::error_code failure;
    if (create && std::filesystem::create_directories(path, failure))
        std::filesystem::permissions(path, std::filesystem::perms::owner_all, failure);
    if (failure) return Error::from_errno(failure.value(), "create data directory " + path);
    UniqueFd directory(::open(path.c_str(), directory_flags));
    if (!directory) return Error::from_errno(errno, "open data directory " + path);
    const auto locked =
        lock_descriptor(directory.get(), LockMode::exclusive, std::chrono::milliseconds(500));
    if (!locked && locked.error().code != Errc::busy) return locked.error();
    if (!locked)
        return Error{Errc::busy, 0, "data directory " + path + " is in use by another process"};
    if (create) PROMTACT_TRY(sync_ancestors(directory.get()));
    return directory;
}

Result<void> claim_directory(int directory, DirectoryLocks& held) {
    PROMTACT_TRY_ASSIGN(const InodeId id, inode_id(directory));
    for (const auto& lock : held) {
        PROMTACT_TRY_ASSIGN(const InodeId locked, inode_id(lock->get()));
        if (locked == id) return {};
    }
    // A duplicate would share its lock with every other user of the caller's descriptor.
    UniqueFd own{sys().openat(directory, ".", directory_flags, 0)};
    if (!own) return descriptor_error(errno, "open directory ", directory);
    PROMTACT_TRY(lock_descriptor(own.get(), LockMode::exclusive, claim_patience));
    PROMTACT_TRY(sync_ancestors(own.get()));
    held.push_back(std::make_shared<UniqueFd>(std::move(own)));
    return {};
}

} // namespace promtact
