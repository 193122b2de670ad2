// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <vector>

#include <promtact/gates/format.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "declarations_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "framework/limits/rules_internal.hpp"
#include "hardware_health/links_internal.hpp"
#include "support/storage/direct_target_internal.hpp"
#include "watch/gate_trace_internal.hpp"

namespace promtact::gates {
namespace host_health {
namespace {

constexpr std::string_view qualified[] = {"base"};

std::vector<Measurement> measurements_of(const Host& host) {
    const Behaviour& seen = host.seen;
    std::vector<Measurement> list{
        {"wake_up_lateness", "ns", "of a thread that sleeps for 10 ms at a time", seen.lateness}};
    const auto add = [&](const char* name, const char* unit, const char* method, Reading value) {
        if (value) list.push_back({name, unit, method, Scalar{*value}});
    };
    add("watched_time", "ns", "steady clock", seen.watched_ns);
    add("disk_stall", "ns", "slowest synced append, less the pauses in it", seen.disk_stall_ns);
    add("cpu_share", "ppm", "CPU time of a spinning thread over elapsed time", seen.cpu_share_ppm);
    add("cpu_steal", "ppm", "of the busy time in /proc/stat during the spin", seen.steal_ppm);
    add("cpu_throttled", "ppm", "cpu.stat of the cgroups during the spin", seen.throttled_ppm);
    add("swap_in", "bytes_per_second", "pswpin in /proc/vmstat", seen.swap_in_per_second);
    add("memory_stall", "ppm", "/proc/pressure/memory", seen.memory_stall_ppm);
    add("clock_read", "ns", "clock_gettime, in the fastest batch", seen.clock_read_ns);
    add("free_memory", "bytes", "MemAvailable and cgroup limits", host.settings.memory_bytes);
    add("free_space", "bytes", "statvfs and quotas", host.limits.room.bytes);
    return list;
}

} // namespace
} // namespace host_health

const GateInfo host_health_info{
    .id = "host_health",
    .tier = Tier::kernel,
    .title = "The host runs a server on time and has room for it",
    .qualifies = host_health::qualified,
    .budget = std::chrono::seconds{20},
    .establishes =
        "during the watch this process was never paused for a quarter of the election timeout and "
        "got a CPU when it "
        "wanted one, and its limits on space, memory, files and threads let the server run",
    .does_not_establish = "anything after the watch, or about a server in another cgroup or with "
                          "other resource limits",
    .control = "stop_process",
    .control_breaks = "the process is stopped with SIGSTOP for longer than the limit",
    .remedy = "follow the checklist's advice for each failed row",
    .tasks = 3,
    .descriptors = 16,
    .timed = true};

Result<GateReport> run_host_health(const GateContext& context) {
    const std::filesystem::path directory = target_directory(context);
    host_health::Host host;
    if (!context.sabotaged()) host.profile = context.options().profile;
    // No I/O may come before the watch: it would wait out a stall that began since the last gate.
    const auto read = [&] {
        host.settings = host_health::read_settings(host_health::disks_below(directory));
        host.limits = host_health::read_limits(directory);
        host.filesystem = inspect_storage(directory).mount.filesystem;
    };
    stalls::GateTrace trace(context, directory, stalls::GateTrace::Timed::all_threads);
    PROMTACT_TRY_ASSIGN(host.seen, host_health::watch_host(context, read));
    if (!context.sabotaged()) {
        host.carrier_losses = hardware_health::carrier_losses_since(
            context.options().carrier_losses,
            hardware_health::addresses_of(context.options().peers));
    }
    std::vector<Check> checks = host_health::check_host(host);
    // The control must fail for its pause, whatever else is wrong with this host.
    if (context.sabotaged()) checks.resize(1);
    GateReport report = checklist_report(checks);
    trace.record(report, {.longest = {"light_load_stall"}, .paused = {"host_pause"}});
    report.measurements = host_health::measurements_of(host);
    report.summary =
        "longest pause " + checks.front().value + " in " + duration_text(host.seen.watched_ns);
    return report;
}

} // namespace promtact::gates
