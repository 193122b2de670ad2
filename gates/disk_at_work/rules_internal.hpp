// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The decisions of disk_at_work. They read no clock and no file.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include <promtact/gates/check.hpp>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// The election timeout less one heartbeat. An etcd leader sends none while it syncs.
inline std::uint64_t stall_ns_max(const Profile& profile) {
    return profile.election_timeout_ns - profile.heartbeat_ns();
}

/// `wanted`, or less if it would take over half of `room` or, at the pace of the earlier rounds,
/// too long. A whole number of MiB, which may be 0.
std::uint64_t round_bytes(std::uint64_t wanted, std::uint64_t room, std::span<const Round> earlier);

/// In bytes per second, over the largest snapshots. Writing includes the sync.
struct Bandwidth {
    std::uint64_t write = 0;
    std::uint64_t read = 0;
};
/// Requires: there is a round
Bandwidth bandwidth(std::span<const Round> rounds);

/// True after a gradual load, unless a sync that it measured was itself too slow.
bool is_estimated(std::span<const Round> rounds, const Profile& profile);

/// The rows for the stall, and for writing and reading. Without rounds they are not run.
std::vector<Check> check_rounds(std::span<const Round> rounds, const Profile& profile = {});

} // namespace promtact::gates::disk_at_work
