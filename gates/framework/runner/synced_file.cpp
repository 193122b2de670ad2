// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include <linux/fs.h>
#include <linux/magic.h>

#include <promtact/gates/synced_file.hpp>

namespace promtact::gates {

Result<SyncedFile> SyncedFile::create(const std::filesystem::path& directory, int flags) {
    PROMTACT_TRY_ASSIGN(const ScratchFile scratch, ScratchFile::create(directory, flags));
    return like(scratch.fd(), directory);
}

Result<SyncedFile> SyncedFile::like(int scratch, const std::filesystem::path& directory) {
    SyncedFile synced(directory);
    struct statfs facts {};
    if (::fstatfs(scratch, &facts) != 0)
        return Error::from_errno(errno, "read the filesystem of " + directory.string());
    if (facts.f_type != BTRFS_SUPER_MAGIC) {
        synced.file_ = UniqueFd{::fcntl(scratch, F_DUPFD_CLOEXEC, 0)};
        if (!synced.file_) return Error::from_errno(errno, "duplicate a descriptor");
        return synced;
    }
    static_cast<void>(reap_stale(directory).has_value()); // another user's may stay
    PROMTACT_TRY_ASSIGN(TempDirectory folder, TempDirectory::create(directory));
    const std::filesystem::path path = synced.folder_.emplace(std::move(folder)).path() / "log";
    const int direct = ::fcntl(scratch, F_GETFL) & O_DIRECT;
    synced.file_ =
        UniqueFd{::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | direct, 0600)};
    if (!synced.file_) return Error::from_errno(errno, "create " + path.string());
    if (int flags = 0; ::ioctl(scratch, FS_IOC_GETFLAGS, &flags) == 0)
        static_cast<void>(::ioctl(synced.fd(), FS_IOC_SETFLAGS, &flags));
    return synced;
}

} // namespace promtact::gates
