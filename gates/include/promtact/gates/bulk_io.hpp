// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How much disk_at_work writes, so that a command can say so before it starts.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

/// The size of snapshot that the verdict is about by default.
inline constexpr std::uint64_t snapshot_bytes = std::uint64_t{256} << 20;

/// A run that only shows that the gates work. It cannot qualify a host.
inline bool is_trial(const GateOptions& options) {
    return options.duration < std::chrono::seconds{1};
}

/// The largest size of each file in turn. The small first one finds a disk too slow for the others.
inline std::vector<std::uint64_t> snapshot_sizes(const GateOptions& options) {
    if (is_trial(options)) return {snapshot_bytes / 256};
    const std::uint64_t bytes = options.profile.snapshot_bytes;
    return {snapshot_bytes / 16, bytes, bytes, bytes};
}

} // namespace promtact::gates
