// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <fcntl.h>
#include <sys/ioctl.h>

#include <linux/fs.h>

#include <promtact/uring/direct_file.hpp>

#include "storage_support/synced_file_internal.hpp"

namespace promtact::gates {

Result<SyncedFile> SyncedFile::create(const std::filesystem::path& directory) {
    PROMTACT_TRY_ASSIGN(const ScratchFile scratch, ScratchFile::create(directory));
    return like(scratch);
}

Result<SyncedFile> SyncedFile::like(const ScratchFile& scratch) {
    SyncedFile synced(scratch.directory());
    if (uring::filesystem_name(scratch.fd()) != "btrfs") {
        synced.file_ = UniqueFd{::fcntl(scratch.fd(), F_DUPFD_CLOEXEC, 0)};
        if (!synced.file_) return Error::from_errno(errno, "duplicate a descriptor");
        return synced;
    }
    static_cast<void>(reap_stale(scratch.directory()).has_value()); // another user's may stay
    PROMTACT_TRY_ASSIGN(TempDirectory folder, TempDirectory::create(scratch.directory()));
    const std::filesystem::path path = synced.folder_.emplace(std::move(folder)).path() / "log";
    const int direct = ::fcntl(scratch.fd(), F_GETFL) & O_DIRECT;
    synced.file_ =
        UniqueFd{::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | direct, 0600)};
    if (!synced.file_) return Error::from_errno(errno, "create " + path.string());
    if (int flags = 0; ::ioctl(scratch.fd(), FS_IOC_GETFLAGS, &flags) == 0)
        static_cast<void>(::ioctl(synced.fd(), FS_IOC_SETFLAGS, &flags));
    return synced;
}

} // namespace promtact::gates
