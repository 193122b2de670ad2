// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How the load rises on a disk that another program may use. Reads no clock and no file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// What the gate can still afford.
struct Allowance {
    std::uint64_t file_bytes = 0;  // at most the snapshot size
    std::uint64_t total_bytes = 0; // of all files, including the earlier ones
    bool late = false;             // only finish the present step
};

/// The next file; nothing if the estimate is complete, or if more could stall another program.
std::optional<Load>
next_load(std::span<const Round> earlier, const Allowance& allowed, const Profile& profile);

} // namespace promtact::gates::disk_at_work
