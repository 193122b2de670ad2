// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "capacity.hpp"

#include <algorithm>

#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/numbers.hpp>

namespace promtact::service {
namespace {

constexpr std::uint64_t default_quota_min = std::uint64_t{8} << 20;
/// Buffers, thread stacks and the log of a small state.
constexpr std::uint64_t memory_reserved = std::uint64_t{96} << 20;
/// The state, a log of its size, a snapshot being installed, and room for the allocator.
constexpr std::uint64_t copies_in_memory = 4;
/// Two snapshots, a third being written, and the WAL since the first.
constexpr std::uint64_t copies_on_disk = 8;

} // namespace

std::uint64_t memory_limit(const SystemRoots& roots) {
    std::uint64_t limit = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                          static_cast<std::uint64_t>(::getpagesize());
    for (const auto resource : {RLIMIT_DATA, RLIMIT_AS}) {
        if (rlimit set{}; ::getrlimit(resource, &set) == 0)
            limit = std::min<std::uint64_t>(limit, set.rlim_cur);
    }
    const Result<ControlGroups> groups = ControlGroups::read(roots);
    if (!groups) return limit;
    // Above memory.high the kernel throttles the process, which then misses its heartbeats.
    for (const char* file : {"memory.max", "memory.high"}) {
        const auto text = groups->limit(file, "memory", "memory.limit_in_bytes");
        limit = std::min(limit, parse_u64(text.value_or("")).value_or(limit));
    }
    return limit;
}

std::uint64_t quota_for(const std::string& data_dir) {
    static const std::uint64_t memory = memory_limit();
    std::uint64_t quota = (memory - std::min(memory, memory_reserved)) / copies_in_memory;
    if (struct statvfs disk{}; ::statvfs(data_dir.c_str(), &disk) == 0 && disk.f_blocks > 0)
        quota = std::min<std::uint64_t>(quota, disk.f_blocks * disk.f_frsize / copies_on_disk);
    return std::max(quota, default_quota_min);
}

} // namespace promtact::service
