// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a run measured, in terms that the limits of any profile can be compared with.
#include <algorithm>
#include <bit>

#include "findings_internal.hpp"
#include "snapshot_check_internal.hpp"

namespace promtact::gates {
namespace observing {
namespace {

constexpr std::uint64_t ms = 1'000'000;

// Readers keep one of the runs that have equal summaries, so few values may occur. This rounds down
// by at most 3 %, and drops what no profile objects to.
std::uint64_t coarse(std::uint64_t ns) {
    if (ns < consensus_p99_ns) return 0;
    const int dropped = std::bit_width(ns) - 6;
    return ns >> dropped << dropped;
}

// Besides p99 itself, the rules for slow periods and for pauses use this limit.
std::uint64_t highest_missed_p99_ns(const DiskMeasurement& disk) {
    std::uint64_t missed = consensus_p99_ns / ms - 1;
    for (std::uint64_t step = 1U << 16; step > 0; step /= 2) {
        const LatencyLimit limit{.p99_ns = (missed + step) * ms, .stall_ns = UINT64_MAX};
        if (judge_disk(disk, limit).both.suitable == false) missed += step;
    }
    return missed * ms < consensus_p99_ns ? 0 : missed * ms;
}

void take_snapshots(const GateRecord& record, const Profile& profile, Observed& seen) {
    if (is_estimate(record)) { // a rate applies to every size
        seen.snapshot_bytes = std::uint64_t{64} << 30;
        seen.snapshot_stall_ns = coarse(
            recorded_scalar(record, "estimated_stall") /
            std::max<std::uint64_t>(1, profile.snapshot_bytes >> 20) * (seen.snapshot_bytes >> 20));
        return;
    }
    const auto& all = record.samples;
    const auto sizes = std::ranges::find(all, "snapshot_size", &SampleSeries::name);
    const auto stalls = std::ranges::find(all, "slowest_log_sync", &SampleSeries::name);
    if (sizes == all.end() || stalls == all.end() || sizes->values.empty() ||
        stalls->values.empty())
        return;
    seen.snapshot_bytes = std::ranges::max(sizes->values);
    seen.snapshot_stall_ns = coarse(std::ranges::max(stalls->values));
}

} // namespace
} // namespace observing

Observed observe(const HostFindings& findings, const Profile& profile) {
    using Kind = GateRole::Kind;
    Observed seen;
    if (findings.disturbed) return seen;
    if (const auto& writes = findings.of(Kind::latency).record) {
        const DiskMeasurement disk = read_disk_measurement(writes->measurements, writes->samples);
        seen.missed_p99_ns = observing::highest_missed_p99_ns(disk);
        seen.stall_ns = disk.slowest_ns;
    }
    if (const auto& health = findings.of(Kind::health).record) {
        seen.stall_ns = std::max(seen.stall_ns, recorded_scalar(*health, "disk_stall"));
        if (const auto* late = measured_as<Histogram>(health->measurements, "wake_up_lateness"))
            seen.stall_ns = std::max(seen.stall_ns, late->max());
    }
    seen.stall_ns = observing::coarse(seen.stall_ns);
    if (const auto& snapshots = findings.of(Kind::snapshot).record)
        observing::take_snapshots(*snapshots, profile, seen);
    return seen;
}

bool Observed::fails(const Profile& asked, bool same_layout) const {
    // A stall shrinks with the snapshot, but a small snapshot says little about a larger one.
    const std::uint64_t measured_mib = std::max<std::uint64_t>(1, snapshot_bytes >> 20);
    const std::uint64_t behind_snapshot_ns =
        snapshot_stall_ns / measured_mib * std::min(measured_mib, asked.snapshot_bytes >> 20);
    return missed_p99_ns >= asked.sync_p99_ns ||
           stall_ns >= std::max(asked.stall_ns(), asked.sync_p99_ns) ||
           (same_layout && behind_snapshot_ns >= stall_ns_max(asked));
}

} // namespace promtact::gates
