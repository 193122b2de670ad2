// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/disk_watch.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text.hpp>

namespace promtact {

bool has_request_queue(const std::string& disk, const SystemRoots& roots) {
    const std::string counting = counting_disks(disk, roots).front();
    return file_kind(roots.sys + "/block/" + counting + "/mq") == FileKind::directory;
}

std::vector<std::string> active_slaves(const BlockDeviceFacts& device, const SystemRoots& roots) {
    std::vector<std::string> slaves = device.slaves;
    std::erase_if(slaves, [&](const std::string& slave) {
        const std::string member = roots.sys + "/block/" + device.name + "/md/dev-" + slave;
        return read_trimmed(member + "/slot").value_or("") == "none" ||
               read_trimmed(member + "/state").value_or("").find("faulty") != std::string::npos;
    });
    return slaves;
}

DiskTraffic& DiskTraffic::operator+=(const DiskTraffic& other) noexcept {
    flushes += other.flushes;
    writes += other.writes;
    write_bytes += other.write_bytes;
    return *this;
}

DiskTraffic operator-(const DiskTraffic& later, const DiskTraffic& earlier) noexcept {
    const auto minus = [](std::uint64_t a, std::uint64_t b) { return a > b ? a - b : 0; };
    return {
        .flushes = minus(later.flushes, earlier.flushes),
        .writes = minus(later.writes, earlier.writes),
        .write_bytes = minus(later.write_bytes, earlier.write_bytes)};
}

Result<DiskWatch> DiskWatch::below(const BlockDeviceFacts& device, const SystemRoots& roots) {
    std::vector<BlockDeviceFacts> disks;
    std::vector<std::string> names{device.name};
    // The list grows while it is walked; each name enters once, so the walk ends.
    for (std::size_t i = 0; i < names.size(); ++i) {
        PROMTACT_TRY_ASSIGN(BlockDeviceFacts facts, find_block_device(names[i], roots));
        const bool queued = has_request_queue(facts.name, roots);
        const std::vector<std::string> lower =
            facts.is_partition() ? std::vector{facts.disk} : active_slaves(facts, roots);
        if (!queued && !lower.empty()) {
            for (const std::string& name : lower)
                if (std::ranges::count(names, name) == 0) names.push_back(name);
            continue;
        }
        PROMTACT_TRY_ASSIGN(const BlockCounters counters, read_block_counters(facts.name, roots));
        if (!counters.flushes || (!queued && facts.has_volatile_cache()))
            return Error{Errc::unsupported, 0, "the kernel has no flush counter for " + facts.name};
        disks.push_back(std::move(facts));
    }
    PROMTACT_ASSERT(!disks.empty()); // the device itself is one when nothing lies below
    return DiskWatch{std::move(disks), roots};
}

std::string DiskWatch::names() const {
    return strings::joined(disks_, "+", &BlockDeviceFacts::name);
}

bool DiskWatch::expects_flushes() const noexcept {
    for (const BlockDeviceFacts& disk : disks_)
        if (disk.has_volatile_cache()) return true;
    return false;
}

DiskWatch DiskWatch::cached() const {
    DiskWatch some = *this;
    std::erase_if(some.disks_, [](const auto& disk) { return !disk.has_volatile_cache(); });
    return some;
}

Result<DiskTraffic> DiskWatch::read() const {
    DiskTraffic sum;
    for (const BlockDeviceFacts& disk : disks_) {
        PROMTACT_TRY_ASSIGN(const BlockCounters now, read_block_counters(disk.name, roots_));
        sum +=
            {.flushes = now.flushes.value_or(0),
             .writes = now.writes,
             .write_bytes = now.write_bytes};
    }
    return sum;
}

} // namespace promtact
