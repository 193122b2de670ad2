// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: linux/dm-ioctl.h.
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>

#include <linux/dm-ioctl.h>

#include <promtact/base/unique_fd.hpp>

#include "framework/host/disk_users_internal.hpp"
#include "mapped_devices_internal.hpp"

namespace promtact::gates {
namespace mapped_devices {
namespace {

// A pool or an array is the only target of its table, so the first one is enough.
struct StatusReply {
    dm_ioctl head{};
    dm_target_spec target{};
    std::array<char, 1024> status{};
};

template <class Characters>
std::string until_null(const Characters& text) {
    return {std::data(text), ::strnlen(std::data(text), std::size(text))};
}

Result<StatusReply> ask(int control, const BlockDeviceFacts& device) {
    StatusReply reply;
    reply.head.version[0] = DM_VERSION_MAJOR;
    reply.head.data_size = sizeof reply;
    reply.head.data_start = offsetof(StatusReply, target);
    reply.head.flags = DM_NOFLUSH_FLAG; // otherwise a pool commits its metadata first
    reply.head.dev = makedev(device.number.major, device.number.minor);
    if (::ioctl(control, DM_TABLE_STATUS, &reply) != 0)
        return Error::from_errno(errno, "ask the device mapper about " + device.name);
    return reply;
}

} // namespace
} // namespace mapped_devices

Result<std::vector<MappedTarget>>
targets_below(const BlockDeviceFacts& device, std::string_view type, const SystemRoots& roots) {
    using mapped_devices::until_null;
    std::vector<MappedTarget> targets;
    UniqueFd control;
    for (const BlockDeviceFacts& below : disk_users::devices_reached(device.name, roots)) {
        if (!below.name.starts_with("dm-")) continue;
        if (!control) control = UniqueFd{::open("/dev/mapper/control", O_RDONLY | O_CLOEXEC)};
        if (!control) return Error::from_errno(errno, "open /dev/mapper/control");
        PROMTACT_TRY_ASSIGN(const auto reply, mapped_devices::ask(control.get(), below));
        const std::string found = until_null(reply.target.target_type);
        if (reply.head.target_count == 0 || (!type.empty() && found != type)) continue;
        PROMTACT_ASSERT(reply.head.data_start == offsetof(mapped_devices::StatusReply, target));
        targets.push_back(
            {until_null(reply.head.name), reply.target.length, until_null(reply.status), found});
    }
    return targets;
}

} // namespace promtact::gates
