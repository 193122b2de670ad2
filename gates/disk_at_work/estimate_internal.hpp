// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the gradual load says about a snapshot that is synced at once. Reads no clock and no file.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// The median of this many stalls ignores two hiccups.
inline constexpr std::size_t samples_wanted = 5;

/// The upper one of an even number. Requires: there is a value
std::uint64_t median_of(std::vector<std::uint64_t> values);

/// The rounds at the end whose load is like the last one's. Requires: there is a round
std::span<const Round> last_step(std::span<const Round> rounds);
/// How many pieces were timed.
std::size_t piece_count(std::span<const Round> rounds);

/// The stall is taken to be a fixed cost, plus a part that grows in proportion to the file.
struct Estimate {
    std::uint64_t fixed_ns = 0;
    std::uint64_t write_ns_per_mib = 0;
    std::uint64_t delete_ns_per_mib = 0;

    [[nodiscard]] Phase phase() const {
        return delete_ns_per_mib > write_ns_per_mib ? deleting : syncing;
    }
    /// The slowest log sync beside a snapshot of that size.
    [[nodiscard]] std::uint64_t stall_ns(std::uint64_t bytes) const;
    /// The largest snapshot whose stall is under the limit, up to the 64 GiB of any profile.
    [[nodiscard]] std::uint64_t bytes_max(std::uint64_t limit_ns) const;
};

/// From the last step. Requires: there is a round, and each has a piece
Estimate estimate_of(std::span<const Round> rounds);

} // namespace promtact::gates::disk_at_work
