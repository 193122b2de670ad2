// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <sys/stat.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>

#include "cpu_delay_internal.hpp"
#include "deployment/cpu_limits_internal.hpp"

namespace promtact::chaos {
namespace {

bool runs_in(const netns::Fabric& fabric, const std::string& process) {
    struct stat net {};
    if (::stat(("/proc/" + process + "/ns/net").c_str(), &net) != 0) return false;
    for (std::uint32_t host = 0; host <= fabric.nodes(); ++host)
        if (fabric.host(host).id() == netns::NamespaceId{net.st_dev, net.st_ino}) return true;
    return false;
}

// A thread may end at any moment, so an unreadable file is no error.
CpuSample sample_threads(const netns::Fabric& fabric) {
    CpuSample sample;
    const auto processes = list_directory("/proc");
    if (!processes) return sample;
    for (const std::string& process : *processes) {
        if (!runs_in(fabric, process)) continue;
        const std::string folder = "/proc/" + process + "/task/";
        const auto threads = list_directory(folder);
        if (!threads) continue;
        const Throttling throttling = throttling_of(process);
        for (const std::string& thread : *threads) {
            const std::string text = read_kernel_file(folder + thread + "/schedstat").value_or("");
            const auto ran = number_in_column(text, 0);
            const auto queued = number_in_column(text, 1);
            if (!ran || !queued) continue;
            sample[thread] = {
                process, std::chrono::nanoseconds(*ran), std::chrono::nanoseconds(*queued),
                throttling.group, throttling.periods};
        }
    }
    return sample;
}

} // namespace

std::chrono::nanoseconds
delay_between(const CpuSample& before, const CpuSample& after, std::chrono::nanoseconds wall) {
    PROMTACT_ASSERT(wall.count() >= 0);
    std::map<std::string, std::chrono::nanoseconds> queued; // by process
    std::chrono::nanoseconds longest{};
    std::chrono::nanoseconds ran{};
    std::map<std::string, std::uint64_t> throttled; // by cgroup
    for (const auto& [thread, then] : before)
        throttled[then.cgroup] = then.throttled;
    for (const auto& [thread, now] : after) {
        const auto found = before.find(thread);
        const bool same = found != before.end() && found->second.ran <= now.ran;
        const ThreadTimes then = same ? found->second : ThreadTimes{};
        ran += now.ran - then.ran;
        if (now.throttled > throttled[now.cgroup]) continue;
        queued[now.process] += now.queued - then.queued;
        longest = std::max(longest, queued[now.process]);
    }
    return std::min(longest, wall - std::min(wall, ran));
}

std::chrono::nanoseconds CpuDelay::take() {
    const auto now = std::chrono::steady_clock::now();
    if (now - sampled_ < std::chrono::milliseconds(500)) return {};
    CpuSample sample = sample_threads(*fabric_);
    std::chrono::nanoseconds delay{};
    if (last_) delay = delay_between(*last_, sample, now - sampled_);
    last_ = std::move(sample);
    sampled_ = now;
    total_ += delay;
    return delay;
}

std::chrono::nanoseconds CpuDelay::take_lost() {
    const auto before = sampled_;
    const std::chrono::nanoseconds delay = take();
    return 2 * delay > sampled_ - before ? sampled_ - before : delay;
}

} // namespace promtact::chaos
