// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <set>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/mount_table.hpp>
#include <promtact/base/storage/held_disks.hpp>

namespace promtact {

std::vector<UniqueFd> hold_mounted_disks() {
    // Without /proc, no namespace is created either.
    const std::string table = read_kernel_file("/proc/thread-self/mountinfo").value_or("");
    std::vector<UniqueFd> held;
    std::set<dev_t> devices;
    for (const Mount& mount : parse_mounts(table).value_or({})) {
        const bool on_disk = mount.device.major != 0 || mount.source.starts_with("/dev/");
        if (!on_disk || !mount.options.starts_with("rw")) continue;
        UniqueFd top(::open(mount.mount_point.c_str(), O_PATH | O_CLOEXEC));
        struct stat status {};
        if (top && ::fstat(top.get(), &status) == 0 && devices.insert(status.st_dev).second)
            held.push_back(std::move(top));
    }
    return held;
}

} // namespace promtact
