// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The decisions of disk_at_work. They read no clock and no file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <promtact/gates/check.hpp>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// The one with the slowest sync. Requires: there is a round
const Round& worst_round(std::span<const Round> rounds);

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

/// True after a stream, unless a sync that it measured was itself too slow.
bool is_computed(std::span<const Round> rounds, const Profile& profile);

/// The size of snapshot to offer, at most the profile's, or 0. Nothing if the full load kept the
/// limit, or if stalls ended the stream. Requires: there is a round
std::optional<std::uint64_t>
safe_size(std::span<const Round> rounds, const Profile& profile, const Layout& layout);

/// The rows for the stall, and for writing and reading. Without rounds they are not run.
std::vector<Check>
check_rounds(std::span<const Round> rounds, const Profile& profile = {}, const Layout& layout = {});

} // namespace promtact::gates::disk_at_work
