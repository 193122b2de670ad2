// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/empty_directory.hpp"

#include <cerrno>
#include <cstdint>

#include <fcntl.h>
#include <sys/stat.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/storage/directory_owner.hpp>
#include <promtact/base/storage/storage_directory.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::service {

Result<void> make_empty_directory(const std::string& path) {
    if (::mkdir(path.c_str(), 0700) == 0) {
        // An offline command may run as root.
        constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
        const UniqueFd made(::open(path.c_str(), flags));
        const UniqueFd parent(::openat(made.get(), "..", flags));
        if (!parent) return Error::from_errno(errno, "open " + path);
        PROMTACT_TRY(give_to_directory_owner({.made = made.get(), .directory = parent.get()}));
        return sync_directory(path + "/..");
    }
    if (errno != EEXIST) return Error::from_errno(errno, "create " + path);
    PROMTACT_TRY_ASSIGN(auto directory, StorageDirectory::open(path, {}));
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
    const std::string attempt = "empty " + path;
    for (const std::string& name : names) {
        if (name == "lost+found") continue;
        const std::int64_t result = directory.perform({.kind = IoKind::unlink, .name = name});
        if (result < 0) return Error::from_errno(static_cast<int>(-result), attempt);
    }
    return sync_directory(path);
}

} // namespace promtact::service
