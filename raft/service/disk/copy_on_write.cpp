// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: ioctl_iflags(2). New files inherit FS_NOCOW_FL, and a file with data cannot be given it.
#include <cerrno>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include <linux/fs.h>
#include <linux/magic.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/wal/format.hpp>

#include "disk/plain_files.hpp"

namespace promtact::service {
namespace {

Result<void> convert_to_nocow(const std::string& path, int directory) {
    int flags = 0;
    const bool known = ::ioctl(directory, FS_IOC_GETFLAGS, &flags) == 0;
    flags |= FS_NOCOW_FL;
    if (!known || ::ioctl(directory, FS_IOC_SETFLAGS, &flags) != 0)
        return Error::from_errno(errno, "chattr +C " + path);
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
    for (const std::string& name : names) {
        if (name != wal::super_name && wal::parse_segment_name(name) == 0) continue;
        const std::string file = (path + "/").append(name);
        const UniqueFd opened(::open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        if (::ioctl(opened.get(), FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0)
            PROMTACT_TRY(copy_file_atomic(file, file));
    }
    return {};
}

} // namespace

void turn_off_copy_on_write(const std::string& log_directory) {
    const UniqueFd directory(::open(log_directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    struct statfs volume {};
    if (::fstatfs(directory.get(), &volume) != 0 || volume.f_type != BTRFS_SUPER_MAGIC) return;
    if (const Result<void> converted = convert_to_nocow(log_directory, directory.get());
        !converted) {
        log_event(
            LogLevel::warn, "cannot turn off copy-on-write, so a full disk may stop this member",
            {{"reason", describe(converted.error())}});
    }
}

} // namespace promtact::service
