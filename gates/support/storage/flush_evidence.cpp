// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "flush_evidence_internal.hpp"
#include "nvme_internal.hpp"

namespace promtact::gates {
namespace {

// Flushes the others would have sent while we were active, going by the idle stretch.
std::uint64_t expected_background(const FlushSegment& segment) {
    PROMTACT_ASSERT(segment.idle_ns > 0);
    // Counts and microseconds stay far below 2^32, so the product fits.
    const std::uint64_t active_us = std::max<std::uint64_t>(1, segment.active_ns / 1000);
    const std::uint64_t idle_us = std::max<std::uint64_t>(1, segment.idle_ns / 1000);
    return segment.idle_flushes * active_us / idle_us;
}

// Writing to queue/write_cache changes only the kernel's view. SCSI and virtio keep the drive's own
// in cache_type, and NVMe offers FUA only if the drive has a cache.
bool cache_is_on(const BlockDeviceFacts& drive, const SystemRoots& roots) {
    if (drive.has_volatile_cache()) return true;
    const std::filesystem::path folder = roots.sys + "/block/" + drive.name;
    std::vector<std::filesystem::path> places{folder};
    for (const std::string& unit : list_directory(folder / "device/scsi_disk").value_or({}))
        places.push_back(folder / "device/scsi_disk" / unit);
    for (const std::filesystem::path& place : places) {
        if (const auto type = read_trimmed(place / "cache_type"))
            return type->starts_with("write back");
    }
    return nvme::is_drive(drive) && drive.fua == true;
}

} // namespace

std::optional<HiddenCache> find_hidden_cache(const DiskWatch& watch, const SystemRoots& roots) {
    for (const BlockDeviceFacts& counted : watch.disks()) {
        for (const std::string& name : devices_below(counted, roots)) {
            const auto drive = find_block_device(name, roots);
            if (!drive || !drive->slaves.empty() || !cache_is_on(*drive, roots)) continue;
            std::vector<std::string> queues = counting_disks(name, roots);
            queues.insert(queues.end(), {name, counted.name});
            const auto set = std::ranges::find_if(queues, [&](const std::string& queue) {
                const std::string file = roots.sys + "/block/" + queue + "/queue/write_cache";
                return read_trimmed(file).value_or("") == "write through";
            });
            if (set == queues.end()) continue;
            // The cache is on by default, and only root can learn that it was turned off.
            if (nvme::is_drive(*drive) && !nvme::cache_enabled(*drive).value_or(true)) continue;
            return HiddenCache{name, *set};
        }
    }
    return std::nullopt;
}

FlushJudgement judge_flushes(std::span<const FlushSegment> segments) {
    PROMTACT_ASSERT(!segments.empty());
    std::vector<std::uint64_t> backgrounds;
    std::uint64_t operations = 0;
    for (const FlushSegment& segment : segments) {
        PROMTACT_ASSERT(segment.operations > 0);
        backgrounds.push_back(expected_background(segment));
        operations += segment.operations;
    }
    std::sort(backgrounds.begin(), backgrounds.end());
    FlushJudgement judgement;
    judgement.background = backgrounds[backgrounds.size() / 2];
    for (const FlushSegment& segment : segments) {
        const std::uint64_t ours =
            segment.active_flushes - std::min(segment.active_flushes, judgement.background);
        if (4 * ours >= 3 * segment.operations) ++judgement.segments_seen;
    }
    if (4 * judgement.background * segments.size() > operations) {
        judgement.evidence = FlushEvidence::undeterminable;
    } else if (10 * judgement.segments_seen >= 9 * segments.size()) {
        judgement.evidence = FlushEvidence::seen;
    } else {
        judgement.evidence = FlushEvidence::missing;
    }
    return judgement;
}

} // namespace promtact::gates
