// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <linux/magic.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/storage_stack.hpp>

namespace promtact::gates {
namespace {

// The root of a chroot is in no line of its mount table.
Mount unlisted_mount(int fd) {
    Mount mount{.filesystem = "unknown"};
    struct stat status {};
    struct statfs facts {};
    if (::fstat(fd, &status) != 0 || ::fstatfs(fd, &facts) != 0) return mount;
    mount.device = device_number(status.st_dev);
    if (facts.f_type == EXT4_SUPER_MAGIC) mount.filesystem = "ext4";
    if (facts.f_type == XFS_SUPER_MAGIC) mount.filesystem = "xfs";
    if (facts.f_type == BTRFS_SUPER_MAGIC) mount.filesystem = "btrfs";
    if (facts.f_type == TMPFS_MAGIC) mount.filesystem = "tmpfs";
    return mount;
}

bool has_same_usage(int fd, const Mount& mount) {
    struct statfs a {};
    struct statfs b {};
    // Another writer may get between the two calls.
    for (int attempt = 0; attempt < 8; ++attempt) {
        if (::fstatfs(fd, &a) != 0 || ::statfs(mount.mount_point.c_str(), &b) != 0) return false;
        if (a.f_blocks == b.f_blocks && a.f_bfree == b.f_bfree && a.f_ffree == b.f_ffree)
            return true;
    }
    return false;
}

// In a container, upperdir= is a path of the host. But an overlay reports the usage of its upper
// filesystem, which is usually visible through a bind mount such as /etc/hosts.
std::optional<Mount> upper_layer(int fd, const SystemRoots& roots) {
    std::optional<Mount> found;
    for (const Mount& mount : read_mounts(roots).value_or({})) {
        if (mount.device.major == 0 || !has_same_usage(fd, mount)) continue;
        if (found && found->device != mount.device) return std::nullopt;
        found = mount;
    }
    return found;
}

std::string why_not_durable(const Mount& mount, const std::optional<BlockDeviceFacts>& device) {
    const std::string& type = mount.filesystem;
    if (type == "tmpfs" || type == "ramfs" || type == "devtmpfs")
        return type + " keeps files in memory";
    if (device && (device->disk.starts_with("zram") || device->disk.starts_with("ram")))
        return device->disk + " is a RAM disk";
    const auto has = [&](const std::string& option) {
        return ("," + mount.options + ",").find("," + option + ",") != std::string::npos;
    };
    if (has("volatile") || has("fsync=volatile"))
        return type + " is mounted with the volatile option, which ignores fsync";
    // Barriers may be off on a device without a volatile cache.
    if (device && !device->has_volatile_cache()) return {};
    if (has("nobarrier") || has("barrier=0") || has("fsync_mode=nobarrier"))
        return type + " is mounted with nobarrier, so fsync does not flush the device's cache";
    return {};
}

} // namespace

StorageStack inspect_storage(const std::filesystem::path& directory, const SystemRoots& roots) {
    const UniqueFd fd{::open(directory.c_str(), O_PATH | O_CLOEXEC)};
    StorageStack stack{.mount = mount_of(fd.get(), roots).value_or(unlisted_mount(fd.get()))};
    Mount lower = stack.mount;
    if (lower.filesystem == "overlay") lower = upper_layer(fd.get(), roots).value_or(lower);
    if (const auto location = locate(fd.get(), roots)) {
        stack.device = location->device;
    } else if (const auto device = read_block_device(lower.device, roots)) {
        stack.device = *device;
    }
    stack.not_durable = why_not_durable(stack.mount, stack.device);
    if (stack.not_durable.empty()) stack.not_durable = why_not_durable(lower, stack.device);
    return stack;
}

} // namespace promtact::gates
