// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The size of snapshot that a disk takes without stalling the log. Reads no clock and no file.
//
// However a disk queues, a sync waits at most until the whole snapshot is written. A size is
// therefore safe if the disk writes it, and deletes it, within the limit.
#pragma once

#include <cstdint>
#include <span>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// No smaller size is offered, because it would serve few real systems.
inline constexpr std::uint64_t offered_bytes_min = std::uint64_t{32} << 20;

/// How fast the disk gets through the part of a snapshot that holds the log for longest.
struct Bottleneck {
    std::uint64_t bytes_per_second = 0; // at least 1
    Phase phase = writing;
};
/// Requires: there is a round, and all are streamed
Bottleneck bottleneck_of(std::span<const Round> rounds, const Layout& layout);

/// The size to tell the user after a stream: the profile's if that is safe. A smaller one is
/// rounded down so far that it is safe in the next run too. 0 if there is none. Requires: as above
std::uint64_t
size_after_stream(std::span<const Round> rounds, const Profile& profile, const Layout& layout);
/// The same after the last round, queued at once, broke the limit. 0 if its size was not the cause.
std::uint64_t size_after_failure(std::span<const Round> rounds, const Profile& profile);

/// At least 1.
std::uint64_t rate_of(std::uint64_t bytes, std::uint64_t ns);

} // namespace promtact::gates::disk_at_work
