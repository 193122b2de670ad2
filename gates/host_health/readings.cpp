// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: proc(5), and the kernel's cgroup-v1/, cgroup-v2.rst, sched-bwc.rst and psi.rst.
#include <algorithm>
#include <cerrno>
#include <thread>

#include <fcntl.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/control_groups.hpp>
#include <promtact/base/job_limits.hpp>
#include <promtact/base/scratch_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/resource_limits.hpp>

#include "framework/host/host_text_internal.hpp"
#include "host_health/readings_internal.hpp"

namespace promtact::gates::host_health {
namespace {

std::string value_of(const std::string& file, std::string_view key) {
    return line_value(read_fact(file).value_or(""), key, ' ').value_or("");
}

Reading number_of(const std::string& file, std::string_view key, std::uint64_t unit = 1) {
    const Reading number = number_in_column(value_of(file, key), 0);
    return number ? Reading{*number * unit} : std::nullopt;
}

std::string io_limit(const ControlGroups& groups, const std::vector<DeviceNumber>& disks) {
    std::vector<std::string> found;
    const auto look = [&](const std::string& file, const std::string& label) {
        for (const DeviceNumber disk : disks) {
            if (const std::string value = value_of(file, to_string(disk)); !value.empty())
                found.push_back(label + value);
        }
    };
    for (const std::string& group : groups.lineage(""))
        look(group + "/io.max", "");
    // In version 1, a group's limits do not apply to its children.
    if (const auto legacy = groups.lineage("blkio"); !legacy.empty()) {
        for (const std::string name : {"read_bps", "write_bps", "read_iops", "write_iops"})
            look(legacy.front() + "/blkio.throttle." + name + "_device", name + "=");
    }
    return strings::joined(found, " ");
}

Result<void> try_file_operations(const std::filesystem::path& directory) {
    PROMTACT_TRY_ASSIGN(const ScratchFile file, ScratchFile::create(directory));
    if (::flock(file.fd(), LOCK_EX | LOCK_NB) != 0) return Error::from_errno(errno, "lock a file");
    void* const mapped = ::mmap(nullptr, 1, PROT_READ, MAP_SHARED, file.fd(), 0);
    if (mapped == MAP_FAILED) return Error::from_errno(errno, "map a file");
    static_cast<void>(::munmap(mapped, 1));
    return sync_directory(directory);
}

rlimit resource_limit(decltype(RLIMIT_AS) resource) {
    static_assert(RLIM_INFINITY == unlimited);
    rlimit limit{unlimited, unlimited};
    static_cast<void>(::getrlimit(resource, &limit));
    return limit;
}

std::uint64_t usable_cpus() {
    cpu_set_t set{};
    if (::sched_getaffinity(0, sizeof set, &set) != 0) return std::thread::hardware_concurrency();
    return static_cast<std::uint64_t>(CPU_COUNT(&set));
}

} // namespace

Settings read_settings(const std::vector<DeviceNumber>& disks, const SystemRoots& roots) {
    const ControlGroups groups = ControlGroups::read(roots).value_or({});
    const auto word = [&](const char* path) {
        return chosen_word(read_fact(roots.sys + path).value_or(""));
    };
    return {
        .cpu_quota_ppm = groups.cpu_quota_ppm().value_or(unlimited),
        .memory_bytes = available_memory(roots),
        .swap_bytes = number_of(roots.proc + "/meminfo", "SwapTotal:", 1024),
        .swappiness = read_number(roots.proc + "/sys/vm/swappiness"),
        .io_limit = io_limit(groups, disks),
        .clock_source = word("/devices/system/clocksource/clocksource0/current_clocksource"),
        .governor = word("/devices/system/cpu/cpu0/cpufreq/scaling_governor"),
        .huge_pages = word("/kernel/mm/transparent_hugepage/enabled")};
}

Counters read_counters(const SystemRoots& roots) {
    Counters counters{.swapped_in_pages = number_of(roots.proc + "/vmstat", "pswpin")};
    const auto add = [](Reading& total, Reading more) {
        if (more) total = total.value_or(0) + *more;
    };
    // user nice system idle iowait irq softirq steal
    const std::string cpu = value_of(roots.proc + "/stat", "cpu");
    counters.steal_ticks = number_in_column(cpu, 7);
    for (const std::size_t column : {0U, 1U, 2U, 5U, 6U, 7U})
        add(counters.running_ticks, number_in_column(cpu, column));
    const ControlGroups groups = ControlGroups::read(roots).value_or({});
    for (const std::string& group : groups.lineage(""))
        add(counters.throttled_ns, number_of(group + "/cpu.stat", "throttled_usec", 1000));
    for (const std::string& group : groups.lineage("cpu"))
        add(counters.throttled_ns, number_of(group + "/cpu.stat", "throttled_time"));
    const std::string pressure = value_of(roots.proc + "/pressure/memory", "some");
    counters.memory_stall_us = parse_number(pressure.substr(pressure.rfind('=') + 1));
    return counters;
}

Limits read_limits(const std::filesystem::path& directory) {
    return {
        .room = volume_room(directory),
        .cpus = usable_cpus(),
        .descriptors = resource_limit(RLIMIT_NOFILE).rlim_max, // servers raise the soft limit
        .tasks = available_tasks(tasks_advised),
        .file_bytes = resource_limit(RLIMIT_FSIZE).rlim_cur,
        .address_bytes = resource_limit(RLIMIT_AS).rlim_cur,
        .data_bytes = resource_limit(RLIMIT_DATA).rlim_cur,
        .cpu_seconds = resource_limit(RLIMIT_CPU).rlim_cur,
        .file_operations = try_file_operations(directory)};
}

} // namespace promtact::gates::host_health
