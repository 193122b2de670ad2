// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps a disk busy with synced writes for GateOptions::duration. The write patterns take turns, so
// that each of them sees the whole run.
#pragma once

#include <cstdint>
#include <functional>

#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/gate.hpp>

#include "append_log_internal.hpp"
#include "write_timer_internal.hpp"

namespace promtact::gates {

/// Existing blocks that may be overwritten.
struct TimedTarget {
    UniqueFd file{};
    std::uint64_t first_byte = 0;
    std::uint64_t blocks = 0;
    bool appends = false;                       // also append to a new file in target_directory()
    std::function<void()> every_second = [] {}; // between two writes
};

/// Adds the overwrites to `overwrites`, and all else that read_disk_measurement() takes to
/// `report`. Errors: of the ring, the filesystem and the device.
Result<void> run_timed_writes(
    const GateContext& context, TimedTarget target, WriteTally& overwrites, GateReport& report);

} // namespace promtact::gates
