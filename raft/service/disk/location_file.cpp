// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/location_file.hpp"

#include <cerrno>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/wal/format.hpp>

#include "disk/host.hpp"

namespace promtact::service {
namespace {

/// Device numbers are left out, because they change from one boot to the next.
std::string location_of(const std::string& directory, const std::string& own_file) {
    std::string text;
    for (const std::string& path :
         {directory, (directory + "/wal/").append(wal::super_name), own_file}) {
        struct statx facts {};
        if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &facts) != 0) facts = {};
        if ((facts.stx_mask & STATX_BTIME) == 0) facts.stx_btime = {};
        text += std::to_string(facts.stx_ino) + " " + std::to_string(facts.stx_btime.tv_sec) + " " +
                std::to_string(facts.stx_btime.tv_nsec) + "\n";
    }
    return text;
}

} // namespace

bool differs_from_location_file(const std::string& directory) {
    const std::string path = directory + "/" + location_name;
    return system_host().exists(path) &&
           system_host().read_file(path).value_or("") != location_of(directory, path);
}

Result<void> write_location_file(const std::string& directory) {
    const std::string path = directory + "/" + location_name;
    const std::string partial = path + ".partial";
    ::unlink(partial.c_str()); // left by an interrupted call
    const UniqueFd file(::open(partial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640));
    if (!file) return Error::from_errno(errno, "create " + partial);
    PROMTACT_TRY(write_all(file.get(), bytes_of(location_of(directory, partial)), partial));
    if (::fsync(file.get()) != 0) return Error::from_errno(errno, "fsync " + partial);
    return system_host().rename(partial, path);
}

} // namespace promtact::service
