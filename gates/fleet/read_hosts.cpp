// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads each host's campaigns for its verdict.
#include <algorithm>
#include <atomic>
#include <system_error>
#include <thread>

#include <promtact/base/clock.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/fleet/fleet.hpp>
#include <promtact/gates/standing.hpp>

namespace promtact::gates {
namespace fleet_read {
namespace {

constexpr unsigned threads_max = 16;

// A pass from a clock that ran ahead would never expire.
void expire(Assessment& part, const std::string& what, std::int64_t measured_s, ResultAge age) {
    if (age.max_s == 0 || part.answer != Fitness::yes) return;
    const std::string when = what + " was measured at " + format_utc(measured_s);
    if (measured_s > age.now_s + clock_lead_max_s) {
        part = {Fitness::unknown, when + ", in the future; correct the clock and measure again"};
    } else if (measured_s < age.now_s - age.max_s) {
        part = {Fitness::unknown, when + ", longer ago than --max-age"};
    }
}

void apply_age(HostVerdict& verdict, ResultAge age) {
    if (age.now_s != 0 && age.max_s == 0) verdict.add_age(age.now_s);
    const std::int64_t disk_s = parse_utc(verdict.disk_measured_at).value_or(0);
    const std::int64_t network_s =
        verdict.network_measured_s == 0 ? disk_s : verdict.network_measured_s;
    expire(verdict.disk, "the disk", disk_s, age);
    expire(verdict.network, "it", network_s, age);
    Assessment for_safe_size{Fitness::yes};
    expire(for_safe_size, "", std::min(disk_s, network_s), age);
    if (for_safe_size.answer != Fitness::yes) verdict.qualified_for_safe_size = false;
}

void read_host(FleetHost& host, ResultAge age, const Profile& profile) {
    if (host.campaigns.empty()) return;
    const std::vector<PastRun> runs = read_runs(host.campaigns);
    HostVerdict verdict = runs.empty() ? HostVerdict{} : verdict_of_runs(runs, profile);
    if (!runs.empty()) host.machine = runs.back().place.machine;
    for (const std::filesystem::path& campaign : {host.campaigns.front(), verdict.source}) {
        if (!campaign.empty() && file_kind(campaign / "report.html") != FileKind::absent)
            host.report = campaign / "report.html";
    }
    const auto damaged = std::ranges::find(verdict.checks, damaged_row, &Check::id);
    if (damaged != verdict.checks.end()) {
        host.status = HostStatus::damaged;
        host.reason = damaged->detail;
        return;
    }
    apply_age(verdict, age);
    host.verdict = std::move(verdict);
}

} // namespace
} // namespace fleet_read

void read_hosts(std::span<FleetHost> hosts, ResultAge age, const Profile& profile) {
    std::atomic<std::size_t> next = 0;
    const auto work = [&] {
        for (std::size_t i = next++; i < hosts.size(); i = next++)
            fleet_read::read_host(hosts[i], age, profile);
    };
    const std::size_t wanted =
        std::min(hosts.size(), jobs_within_limits({.jobs_max = fleet_read::threads_max}));
    std::vector<std::thread> threads;
    try {
        while (threads.size() + 1 < wanted)
            threads.emplace_back(work);
    } catch (const std::system_error&) {
        // Under a limit on tasks, fewer threads do the same work.
    }
    work();
    for (std::thread& thread : threads)
        thread.join();
}

} // namespace promtact::gates
