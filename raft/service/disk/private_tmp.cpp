// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/private_tmp.hpp"

#include <filesystem>

#include <promtact/base/host/mount_table.hpp>

namespace promtact::service {

Result<void> refuse_private_tmp(const std::string& directory, std::string_view mountinfo) {
    std::error_code ignored; // opening the directory reports it
    const auto absolute = std::filesystem::absolute(directory, ignored);
    const std::string path = std::filesystem::weakly_canonical(absolute, ignored).string() + "/";
    bool temporary = false;
    std::size_t longest = 0;
    for (const Mount& mount : parse_mounts(mountinfo).value_or({})) {
        const std::string& point = mount.mount_point;
        if (point.size() < longest || !path.starts_with(point + "/")) continue;
        longest = point.size();
        temporary = mount.root.find("/systemd-private-") != std::string::npos;
    }
    if (!temporary) return {};
    return Error{
        Errc::refused, 0,
        "data directory " + directory +
            " is in the private temporary directory of a systemd unit (PrivateTmp=yes), which is "
            "deleted when the unit stops; use a dataDir below /var/lib/promtact"};
}

} // namespace promtact::service
