// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The shared body of durable_write_file and durable_write_block: every write flushed, every flush
// seen at the disk, every block read back.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/base/host/disk_watch.hpp>
#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/gate.hpp>
#include <promtact/uring/block_writer.hpp>

namespace promtact::gates {

/// Where to write: blocks that exist already, so that a write changes no metadata.
struct DurableTarget {
    UniqueFd writer{}; // O_RDWR, with O_DIRECT where the filesystem has it
    UniqueFd reader{}; // another descriptor of the same target
    std::uint64_t first_byte = 0;
    std::optional<BlockDeviceFacts> device{};
    std::string kind{};                 // "file", "loop device", "block device"
    std::string filesystem{};           // "ext4"; "none" for a block device
    std::string not_durable{};          // see StorageStack
    std::chrono::nanoseconds max_p99{}; // zero: no limit
};

struct DurablePlan {
    std::uint64_t segments = 0;
    std::uint64_t operations_per_segment = 0;
    [[nodiscard]] std::uint64_t operations() const noexcept {
        return segments * operations_per_segment;
    }
};
DurablePlan durable_plan(const GateContext& context) noexcept;
/// Errors: as require_space(), for a file or loop device that holds the plan.
Result<void> require_durable_space(const GateContext& context);

/// Writes by the given mode and asks for the evidence of a flush per write, whatever the mode.
/// Where flushes cannot be counted, the verdict is unsupported and the latency is still reported.
/// Errors: of the ring and the device.
Result<GateReport>
run_durable_writes(const GateContext& context, DurableTarget target, uring::WriteMode mode);

} // namespace promtact::gates
