// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <linux/magic.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "disk_users_internal.hpp"

namespace promtact::gates {
namespace {

constexpr unsigned nested_loops_max = 8;

StorageStack
inspect_stack(const std::filesystem::path& path, const SystemRoots& roots, unsigned loops);

bool is_ram_disk(const BlockDeviceFacts& device) {
    return device.disk.starts_with("zram") || device.disk.starts_with("ram");
}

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
    if (device && is_ram_disk(*device)) return device->disk + " is a RAM disk";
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

// Empty unless it is a loop device.
std::string loop_attribute(const std::string& disk, const char* name, const SystemRoots& roots) {
    std::string text =
        read_kernel_file(roots.sys + "/block/" + disk + "/loop/" + name).value_or("");
    if (text.ends_with('\n')) text.pop_back();
    return text;
}

// The driver turns a flush into an fsync of the file. A write-through queue sends it no flush.
std::string why_loop_drops_flushes(const BlockDeviceFacts& device, const SystemRoots& roots) {
    if (device.write_cache != "write through" || device.read_only) return {};
    if (loop_attribute(device.disk, "dio", roots) != "0") return {};
    return device.disk + " is set to write through, so its writes stay in the page cache";
}

std::string why_lost_in(const BlockDeviceFacts& device, const SystemRoots& roots, unsigned loops) {
    if (is_ram_disk(device)) return device.disk + " is a RAM disk";
    const std::string file = loop_attribute(device.disk, "backing_file", roots);
    if (file.empty() || loops == nested_loops_max) return {};
    const std::string backing = device.disk + " is backed by " + file;
    struct stat status {};
    if (::stat(file.c_str(), &status) != 0)
        return file.ends_with(" (deleted)") ? backing + ", which a restart loses" : "";
    StorageStack below;
    if (S_ISBLK(status.st_mode)) {
        if (const auto disk = read_block_device(device_number(status.st_rdev), roots)) {
            below.device = *disk;
            below.lost_below = why_lost_in(*disk, roots, loops + 1);
        }
    } else if (static_cast<std::uint64_t>(status.st_size) >= device.size_bytes) {
        below = inspect_stack(file, roots, loops + 1);
    } // A smaller file is another one of that name, as in a container.
    const std::string& why = below.not_durable.empty() ? below.lost_below : below.not_durable;
    if (!why.empty()) return backing + ", and " + why;
    if (below.device && below.device->has_volatile_cache() && !device.has_volatile_cache()) {
        return device.disk + " is set to write through, so " + below.device->disk +
               " gets no flush";
    }
    return why_loop_drops_flushes(device, roots);
}

std::string
why_lost_below(const BlockDeviceFacts& mounted, const SystemRoots& roots, unsigned loops) {
    std::vector<std::string> names = disk_users::journal_devices(mounted, roots);
    std::ranges::copy(devices_below(mounted, roots), std::back_inserter(names));
    for (const std::string& name : names) {
        const auto device = find_block_device(name, roots);
        if (!device || device->is_partition()) continue;
        if (std::string why = why_lost_in(*device, roots, loops); !why.empty()) return why;
    }
    return {};
}

StorageStack
inspect_stack(const std::filesystem::path& path, const SystemRoots& roots, unsigned loops) {
    const UniqueFd fd{::open(path.c_str(), O_PATH | O_CLOEXEC)};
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
    if (!stack.device) return stack;
    if (stack.not_durable.empty()) stack.not_durable = why_loop_drops_flushes(*stack.device, roots);
    stack.lost_below = why_lost_below(*stack.device, roots, loops);
    return stack;
}

} // namespace

StorageStack inspect_storage(const std::filesystem::path& directory, const SystemRoots& roots) {
    return inspect_stack(directory, roots, 0);
}

} // namespace promtact::gates
