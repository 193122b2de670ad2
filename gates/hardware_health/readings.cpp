// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: the kernel's md.rst, dm-raid.rst, ext4.rst and hwmon/sysfs-interface.rst.
#include <algorithm>
#include <sstream>

#include <promtact/base/disk_watch.hpp>
#include <promtact/base/list_directory.hpp>

#include "framework/host/disk_users_internal.hpp"
#include "framework/host/host_text_internal.hpp"
#include "hardware_health/readings_internal.hpp"
#include "storage_support/mapped_devices_internal.hpp"

namespace promtact::gates::hardware_health {
namespace {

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

Drive read_drive(const BlockDeviceFacts& device, const std::string& top, const SystemRoots& roots) {
    Drive drive{device.name, disk_users::gets_writes(device.name, top, roots)};
    if (nvme::is_drive(device)) {
        drive.health = nvme::read_health(device);
        drive.temperature_alarm = temperature_alarm(device.name, roots);
    } else {
        drive.health = Error{Errc::unsupported, 0, device.name + " is not an NVMe drive"};
    }
    return drive;
}

// Nothing unless the device belongs to a btrfs of several drives.
std::optional<Array> btrfs_array(const std::string& device, const SystemRoots& roots) {
    const std::filesystem::path all = roots.sys + "/fs/btrfs";
    for (const std::string& id : list_directory(all).value_or({})) {
        if (file_kind(all / id / "devices" / device) == FileKind::absent) continue;
        const std::vector<std::string> members = list_directory(all / id / "devinfo").value_or({});
        Array array{.name = "btrfs on " + device, .inspect = "btrfs filesystem show"};
        for (const std::string& member : members)
            array.missing += read_number(all / id / "devinfo" / member / "missing").value_or(0);
        if (members.size() > 1) return array;
    }
    return std::nullopt;
}

} // namespace

// TYPE DEVICES HEALTH SYNCED/TOTAL ACTION ...: the health has a D for each device that has failed,
// and a dash for each that is absent.
Array parse_raid_status(const std::string& name, const std::string& status) {
    Array array{.name = name, .inspect = "lvs -a -o +devices"};
    std::string skipped;
    std::string health;
    std::istringstream(status) >> skipped >> skipped >> health >> skipped >> array.action;
    array.missing = static_cast<std::uint64_t>(
        std::ranges::count_if(health, [](char state) { return state == 'D' || state == '-'; }));
    return array;
}

Hardware read_hardware(const StorageStack& stack, const SystemRoots& roots) {
    Hardware hardware{.filesystem = stack.mount.filesystem};
    const std::string memory = read_fact(roots.proc + "/meminfo").value_or("");
    hardware.corrupted_memory_kib =
        number_in_column(line_value(memory, "HardwareCorrupted", ':').value_or(""), 0);
    if (!stack.device) return hardware;
    const std::string& top = stack.device->name;
    hardware.device = top;
    hardware.filesystem_errors = read_number(roots.sys + "/fs/ext4/" + top + "/errors_count");
    hardware.pools = pools_below(*stack.device, roots);
    for (const MappedTarget& raid : targets_below(*stack.device, "raid", roots).value_or({}))
        hardware.arrays.push_back(parse_raid_status(raid.name, raid.status));
    if (const auto array = btrfs_array(top, roots)) hardware.arrays.push_back(*array);
    for (const BlockDeviceFacts& device : disk_users::devices_reached(top, roots)) {
        if (device.is_partition()) continue;
        const std::filesystem::path folder = roots.sys + "/block/" + device.name;
        // An array without redundancy has no such file.
        if (const auto missing = read_number(folder / "md/degraded")) {
            hardware.arrays.push_back(
                {device.name, *missing, read_fact(folder / "md/sync_action").value_or(""),
                 "mdadm --detail /dev/" + device.name});
        }
        if (device.slaves.empty() && file_kind(folder / "loop") == FileKind::absent)
            hardware.drives.push_back(read_drive(device, top, roots));
    }
    return hardware;
}

} // namespace promtact::gates::hardware_health
