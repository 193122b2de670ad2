// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How the load rises on a disk that another program may use. Reads no clock and no file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "disk_at_work/workload_internal.hpp"

namespace promtact::gates::disk_at_work {

/// From 1 MiB to the snapshot size, each at most twice the one before. The last comes twice.
std::vector<std::uint64_t> ramp_sizes(const Profile& profile);

/// How to write a file of `bytes` next; nothing if it could stall another program.
std::optional<Load>
next_load(std::uint64_t bytes, std::span<const Round> earlier, const Profile& profile);

} // namespace promtact::gates::disk_at_work
