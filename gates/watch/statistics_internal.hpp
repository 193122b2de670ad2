// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What /proc and /sys tell any user about a process and its disks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/host/block_device.hpp>

#include "ledger_internal.hpp"

namespace promtact::gates::stalls {

/// The I/O limits of a process's cgroups on one disk. 0 is no limit.
struct IoLimits {
    std::uint64_t writes_per_second = 0;
    std::uint64_t bytes_per_second = 0;
    std::vector<std::string> settings{}; // each file with its line
};

/// Totals since boot. Source: Documentation/block/stat.rst
struct DiskCounters {
    std::string name{};
    std::uint64_t requests = 0; // reads and writes
    std::uint64_t bytes = 0;
    std::uint64_t writes = 0;
    std::uint64_t written_bytes = 0;
    std::uint64_t write_ns = 0;
    std::uint64_t discard_ns = 0;
    std::uint64_t busy_ns = 0;
    IoLimits limits{};
};

struct Statistics {
    std::uint64_t at_ns = 0;
    std::map<std::string, std::uint64_t> cpu_wait_ns{}; // by thread
    std::uint64_t throttled_ns = 0;
    std::uint64_t io_pressure_ns = 0;
    std::optional<std::uint64_t> own_bytes{};
    std::vector<DiskCounters> disks{};
};

/// The likeliest cause of slow syncs between two readings, if any. Pure.
/// Requires: both are of the same disks, and `after` is later
std::optional<Stall>
estimate(const Statistics& before, const Statistics& after, std::uint64_t slow_ns);

/// What cannot be read is 0. Leaves at_ns to the caller.
Statistics read_statistics(std::uint32_t pid, const std::vector<BlockDeviceFacts>& disks);
IoLimits read_io_limits(std::uint32_t pid, DeviceNumber disk);
/// For evidence; empty if there is none.
std::string read_cpu_limit(std::uint32_t pid);

/// True if a signal has stopped the process.
bool is_stopped(std::uint32_t pid);

/// From a process's descriptors, without touching its files.
struct OpenFiles {
    std::vector<BlockDeviceFacts> devices{}; // below those that are open for writing
    bool visible = false;
};
OpenFiles read_open_files(std::uint32_t pid);

} // namespace promtact::gates::stalls
