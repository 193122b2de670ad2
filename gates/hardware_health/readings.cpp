// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: the kernel's ext4.rst and hwmon/sysfs-interface.rst.
#include <algorithm>
#include <chrono>

#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/disk_watch.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "framework/host/disk_users_internal.hpp"
#include "hardware_health/readings_internal.hpp"

namespace promtact::gates::hardware_health {
namespace {

// For all runs of smartctl together, within the gate's budget.
constexpr std::chrono::seconds drives_time_max{10};

// Depending on the kernel, the sensor belongs to the controller or to its PCI device.
std::optional<bool> temperature_alarm(const std::string& drive, const SystemRoots& roots) {
    const std::filesystem::path controller =
        roots.sys + "/block/" + counting_disks(drive, roots).front() + "/device";
    for (const std::filesystem::path& folder : {controller, controller / "device/hwmon"}) {
        for (const std::string& name : list_directory(folder).value_or({})) {
            if (!name.starts_with("hwmon")) continue;
            if (const auto alarm = read_number(folder / name / "temp1_alarm")) return *alarm != 0;
        }
    }
    return std::nullopt;
}

// An array or a cache is built on several devices.
bool may_be_mapped_array(const BlockDeviceFacts& device) {
    return device.name.starts_with("dm-") && device.slaves.size() > 1;
}

} // namespace

Hardware read_hardware(const StorageStack& stack, const SystemRoots& roots) {
    Hardware hardware{.filesystem = stack.mount.filesystem};
    hardware.corrupted_memory_kib = read_keyed_number(roots.proc + "/meminfo", "HardwareCorrupted");
    if (!stack.device) return hardware;
    const std::string& top = stack.device->name;
    hardware.device = top;
    hardware.filesystem_errors = read_number(roots.sys + "/fs/ext4/" + top + "/errors_count");
    hardware.pools = pools_below(*stack.device, roots);
    const auto targets = targets_below(*stack.device, "", roots);
    if (targets) {
        for (const MappedTarget& target : *targets)
            if (const auto array = parse_mapped_array(target)) hardware.arrays.push_back(*array);
    }
    read_btrfs(top, roots, hardware);
    const auto deadline = std::chrono::steady_clock::now() + drives_time_max;
    for (const BlockDeviceFacts& device : disk_users::devices_reached(top, roots)) {
        if (device.is_partition()) continue;
        if (!targets && may_be_mapped_array(device)) hardware.unread_arrays = targets.error();
        const bool written = disk_users::gets_writes(device.name, top, roots);
        const std::optional<Array> array = read_md_array(device.name, roots);
        // A mirror of arrays goes on without one that it has given up.
        if (array && written) hardware.arrays.push_back(*array);
        const std::filesystem::path folder = roots.sys + "/block/" + device.name;
        if (array || !device.slaves.empty() || file_kind(folder / "loop") != FileKind::absent)
            continue;
        hardware.drives.push_back(
            {device.name, written, read_drive_report(device, deadline, roots),
             nvme::is_drive(device) ? temperature_alarm(device.name, roots) : std::nullopt});
    }
    return hardware;
}

} // namespace promtact::gates::hardware_health
