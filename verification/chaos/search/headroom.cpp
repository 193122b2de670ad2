// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <thread>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/host/procfs.hpp>

#include "trials_internal.hpp"

namespace promtact::chaos {

HostUse HostUse::now(const SystemRoots& roots) {
    HostUse use{.available_kib = available_memory(roots).value_or(0) >> 10};
    // The idle time of CPUs that are not ours is no room for us.
    if (default_jobs(roots) < std::thread::hardware_concurrency()) return use;
    const CpuTimes cpus = read_cpu_times("cpu", roots).value_or(CpuTimes{});
    use.busy_ticks = cpus.busy();
    use.all_ticks = cpus.busy() + cpus.idle;
    return use;
}

// Servers that keep their data elsewhere may share a device, which no overlay covers.
std::uint32_t jobs_at_start(std::uint32_t asked, bool own_data) {
    if (asked > 0) return asked;
    constexpr JobCost cluster{
        .memory_mib = 512, .descriptors = 192, .descriptors_per_mount = 4, .jobs_max = 8};
    return own_data ? static_cast<std::uint32_t>(jobs_within_limits(cluster)) : 1;
}

// A node may keep a value in its log, its tables, a snapshot and its heap, and each of its files is
// both in the page cache and on a modelled disk.
std::uint64_t
padding_that_fits(const Plan& plan, std::uint32_t jobs, std::uint64_t memory, std::uint64_t space) {
    constexpr std::uint64_t copies = 8;
    constexpr std::uint64_t kept_runs = 8; // failures, and the steps of shrinking
    const std::uint64_t per_byte = copies * plan.scenario.nodes;
    const std::uint64_t fit = std::min(
        {memory / per_byte / jobs, space / per_byte / (jobs + kept_runs),
         plan.cluster.disk.value_or(Disk{}).size.value / copies});
    return std::max<std::uint64_t>(fit, 1U << 20); // a scenario needs room for its largest value
}

// A starved cluster fails in other ways, so a quarter of the CPU time stays free. The memory is
// sampled when one run has just ended, so it needs a wide margin.
std::uint32_t
jobs_that_fit(std::uint32_t least, std::uint32_t ran, const HostUse& before, const HostUse& after) {
    if (after.busy_ticks <= before.busy_ticks || after.all_ticks <= before.all_ticks) return least;
    if (least == 1 || 8 * after.available_kib <= 7 * before.available_kib) return least;
    const std::uint64_t fit = (after.all_ticks - before.all_ticks) * ran * 3 /
                              (4 * (after.busy_ticks - before.busy_ticks));
    return static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(fit, least, std::uint64_t{jobs_growth_max} * least));
}

} // namespace promtact::chaos
