// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <atomic>

#include <sys/resource.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

namespace promtact {
namespace job_limits {
namespace {

using Amount = std::optional<std::uint64_t>;

// For what a command opens besides its jobs, such as its reports.
constexpr std::uint64_t descriptors_reserved = 64;

// Both are 0 until the limit has been raised.
std::atomic<rlim_t> users_limit = 0;
std::atomic<rlim_t> raised_limit = 0;

std::uint64_t free_descriptors(const SystemRoots& roots) {
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return UINT64_MAX;
    const std::uint64_t taken =
        list_directory(roots.proc + "/self/fd").value_or({}).size() + descriptors_reserved;
    return files.rlim_cur - std::min<std::uint64_t>(files.rlim_cur, taken);
}

} // namespace
} // namespace job_limits

std::uint64_t jobs_within_limits(const JobCost& cost, const SystemRoots& roots) {
    PROMTACT_ASSERT(cost.memory_mib > 0);
    PROMTACT_ASSERT(cost.descriptors > 0);
    const std::uint64_t mounts = read_mounts(roots).value_or({}).size();
    const std::uint64_t descriptors = cost.descriptors + mounts * cost.descriptors_per_mount;
    const std::uint64_t jobs = std::min(
        {default_jobs(roots), cost.jobs_max,
         (available_memory(roots).value_or(UINT64_MAX) >> 20) / cost.memory_mib,
         job_limits::free_descriptors(roots) / descriptors});
    return std::max<std::uint64_t>(jobs, 1);
}

std::optional<std::uint64_t> available_memory(const SystemRoots& roots) {
    job_limits::Amount least = read_keyed_number(roots.proc + "/meminfo", "MemAvailable");
    if (least) *least *= 1024;
    const auto lower = [&](job_limits::Amount limit, std::uint64_t used) {
        if (limit) least = std::min(least.value_or(UINT64_MAX), *limit - std::min(*limit, used));
    };
    const auto stat = [](const std::string& group, std::string_view key) {
        return read_keyed_number(group + "/memory.stat", key).value_or(0);
    };
    const ControlGroups groups = ControlGroups::read(roots).value_or({});
    for (const std::string& group : groups.lineage("")) {
        const std::uint64_t used = stat(group, "anon") + stat(group, "shmem");
        lower(read_number(group + "/memory.max"), used);
        lower(read_number(group + "/memory.high"), used);
    }
    for (const std::string& group : groups.lineage("memory")) {
        const std::uint64_t used = stat(group, "total_rss") + stat(group, "total_shmem");
        lower(read_number(group + "/memory.limit_in_bytes"), used);
        lower(read_keyed_number(group + "/memory.stat", "hierarchical_memory_limit"), used);
    }
    return least;
}

std::uint64_t raise_descriptor_limit() noexcept {
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return 0;
    const rlimit raised{files.rlim_max, files.rlim_max};
    if (files.rlim_cur == files.rlim_max || ::setrlimit(RLIMIT_NOFILE, &raised) != 0)
        return files.rlim_cur;
    job_limits::users_limit = files.rlim_cur;
    job_limits::raised_limit = raised.rlim_cur;
    return raised.rlim_cur;
}

void restore_descriptor_limit() noexcept {
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur != job_limits::raised_limit)
        return;
    files.rlim_cur = job_limits::users_limit;
    ::setrlimit(RLIMIT_NOFILE, &files);
}

} // namespace promtact
