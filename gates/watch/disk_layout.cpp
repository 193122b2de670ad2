// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <sstream>

#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text.hpp>

#include "disk_layout_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::size_t readings_max = 600; // a minute of the watch
// Healthy members of one array differ by less, and an operator will replace the one that is named.
constexpr std::uint64_t slow_member_factor = 4;

} // namespace

DiskLayout::DiskLayout(const std::vector<BlockDeviceFacts>& used, SystemRoots roots)
    : roots_(std::move(roots)) {
    for (const BlockDeviceFacts& top : used) {
        for (const std::string& below : devices_below(top, roots_))
            used_.insert(below);
    }
    const auto list = [&](const std::string& path) {
        return list_directory(roots_.sys + path).value_or({});
    };
    add_paths();
    for (const std::string& top : list("/block"))
        add_group(top, list("/block/" + top + "/slaves"));
    for (const std::string& uuid : list("/fs/btrfs")) {
        const auto members = list("/fs/btrfs/" + uuid + "/devices");
        if (members.size() > 1) add_group(strings::joined(members, "+"), members);
    }
}

void DiskLayout::join(DeviceNumber one, DeviceNumber other) {
    const DeviceNumber from = stacks_.emplace(one, one).first->second;
    const DeviceNumber to = stacks_.emplace(other, other).first->second;
    for (auto& entry : stacks_)
        if (entry.second == from) entry.second = to;
}

// nvme0c1n2 is the path to nvme0n2 through controller 1. Only /proc/diskstats has its number.
void DiskLayout::add_paths() {
    std::istringstream lines(read_kernel_file(roots_.proc + "/diskstats").value_or(""));
    DeviceNumber number;
    for (std::string path, rest; lines >> number.major >> number.minor >> path;
         std::getline(lines, rest)) {
        const std::size_t from = path.find('c');
        const std::size_t to = path.find('n', from);
        if (!path.starts_with("nvme") || to == std::string::npos || number.major == 0) continue;
        const auto head = find_block_device(path.substr(0, from) + path.substr(to), roots_);
        if (!head) continue;
        namespaces_[number] = head->number;
        join(number, head->number);
    }
}

void DiskLayout::add_group(const std::string& name, const std::vector<std::string>& members) {
    if (members.empty()) return;
    Array array{.name = name, .devices = {name}};
    for (const std::string& member : members) {
        array.used = array.used || used_.contains(member);
        const auto top = find_block_device(member, roots_);
        if (!top) continue;
        for (const std::string& below : devices_below(*top, roots_))
            array.devices.insert(below);
    }
    std::optional<DeviceNumber> first;
    for (const std::string& one : array.devices) {
        const auto disk = find_block_device(one, roots_);
        if (!disk || disk->is_partition()) continue;
        if (!first) first = disk->number;
        join(disk->number, *first);
        if (disk->slaves.empty()) array.disks.insert(one);
    }
    if (members.size() < 2 || array.disks.size() < 2) return;
    for (Names above{name}; !above.empty();) {
        const auto upper = find_block_device(above.extract(above.begin()).value(), roots_);
        if (!upper) continue;
        for (const std::string& holder : upper->holders)
            if (array.devices.insert(holder).second) above.insert(holder);
    }
    for (const std::string& disk : array.disks)
        if (array.used) readings_.try_emplace(disk);
    arrays_.push_back(std::move(array));
}

DeviceNumber DiskLayout::visible(DeviceNumber disk) const {
    const auto head = namespaces_.find(disk);
    return head == namespaces_.end() ? disk : head->second;
}

// Reads are left out, because a mirror sends each to only one member.
void DiskLayout::poll(std::uint64_t now_ns) {
    for (auto& [disk, readings] : readings_) {
        BlockMeter& meter = meters_.try_emplace(disk, disk, roots_).first->second;
        const BlockCounters counted = meter.read().value_or({});
        Reading now{
            .at_ns = now_ns,
            .write_ns = (counted.write_ms + counted.flush_ms) * 1'000'000,
            .completed = counted.completed(),
            .busy = counted.in_flight > 0};
        const Reading last = readings.empty() ? Reading{} : readings.back();
        if (last.busy && now.busy && last.completed == now.completed)
            now.stuck_ns = last.stuck_ns + now_ns - last.at_ns;
        readings.push_back(now);
        if (readings.size() > readings_max) readings.pop_front();
    }
}

std::uint64_t DiskLayout::write_ns_since(const std::string& disk, std::uint64_t at_ns) const {
    const std::deque<Reading>& readings = readings_.at(disk);
    if (readings.empty()) return 0;
    auto before = std::ranges::upper_bound(readings, at_ns, {}, &Reading::at_ns);
    if (before != readings.begin()) --before;
    const Reading& now = readings.back();
    return now.write_ns - std::min(now.write_ns, before->write_ns) + now.stuck_ns;
}

std::string DiskLayout::name(const Stall& stall) {
    Names arrays;
    Names disks;
    for (const Array& array : arrays_) {
        // Other partitions of the server's disk may belong to arrays that it does not use.
        if (!array.devices.contains(stall.disk) || (!array.used && used_.contains(stall.disk)))
            continue;
        arrays.insert(array.name);
        disks.insert(array.disks.begin(), array.disks.end());
    }
    if (arrays.empty()) return stall.disk;
    PROMTACT_ASSERT(disks.size() >= 2);
    std::multimap<std::uint64_t, std::string, std::greater<>> by_time;
    for (const std::string& disk : disks) {
        readings_.try_emplace(disk);
        by_time.emplace(write_ns_since(disk, stall.at_ns), disk);
    }
    const auto slowest = by_time.begin();
    const Wait wait = stall.main_wait();
    const bool alone = (wait == device || wait == unexplained) &&
                       slowest->first >= stall.took_ns / 2 &&
                       slowest->first > slow_member_factor * std::next(slowest)->first;
    return alone ? slowest->second : strings::joined(arrays, " or ");
}

} // namespace promtact::gates::stalls
