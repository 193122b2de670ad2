// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Is a disk fast and steady enough for a consensus log? Decided from recorded numbers alone.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/gates/measurement.hpp>
#include <promtact/gates/profile.hpp>

namespace promtact::gates {

/// etcd's guidance for the 99th percentile of fdatasync on its log.
inline constexpr std::uint64_t consensus_p99_ns = 10'000'000;
/// A write that takes this long is a stall: half of promtactd's default election timeout.
inline constexpr std::uint64_t consensus_stall_ns = 250'000'000;
/// A shorter measurement can find a disk unsuitable, but not suitable.
inline constexpr std::chrono::seconds disk_duration_min{10};

/// How long durable writes waited for a CPU rather than for the disk.
struct CpuWait {
    std::uint64_t p99_ns = 0;
    std::uint64_t p99_without_ns = 0; // of each write's latency minus its wait
};

/// The latency of one write pattern, in nanoseconds from the start of a write to the end of its
/// sync.
struct PatternLatency {
    Histogram latency{}; // empty if the pattern was not measured
    std::uint64_t p99_last_third = 0;
    /// One value per interval, over the writes that began in it; 0 if none did.
    std::vector<std::uint64_t> p50s{};
    std::vector<std::uint64_t> p99s{};
    std::vector<std::uint64_t> maxima{};
    std::optional<CpuWait> cpu_wait{};

    /// Of the first and the last interval that has writes; 0 if none has.
    [[nodiscard]] std::uint64_t first_median() const;
    [[nodiscard]] std::uint64_t last_median() const;
    /// The typical median in one tenth of the run; 0 without writes. Requires: tenth < 10
    [[nodiscard]] std::uint64_t median_in_tenth(std::size_t tenth) const;
};

/// What durable_write_file or durable_write_block measured.
struct DiskMeasurement {
    PatternLatency overwrites{};   // 4 KiB over existing blocks, as promtactd's WAL writes
    PatternLatency appends{};      // buffered, with fdatasync, as etcd writes; none on a raw device
    std::uint64_t duration_ns = 0; // of the timed part; 0 if there was none
    std::uint64_t interval_ns = 0;
    std::uint64_t slowest_ns = 0;          // write of any pattern
    std::uint64_t slowest_cpu_wait_ns = 0; // the part of it spent waiting for a CPU
    std::uint64_t unobserved_ns = 0;       // pauses between writes, in which a stall is not seen
    std::uint64_t longest_gap_ns = 0;      // the longest of them
    std::uint64_t dsync_p50_ns = 0;        // overwrites by pwrite with O_DSYNC
    std::uint64_t dsync_per_second = 0;
    std::uint64_t slowest_pause_ns = 0; // the part of slowest_ns in which the host was paused
};

/// Takes what a result has. Results without a timed part give only the overwrites' distribution.
DiskMeasurement read_disk_measurement(
    const std::vector<Measurement>& measurements, const std::vector<SampleSeries>& samples);

/// A yes, a no, or neither if the measurement cannot tell.
struct DiskFinding {
    std::optional<bool> suitable{};
    std::string reason{};
    bool cpu_contention = false; // the writes waited for a CPU, which may be the cause
};

/// `both` is suitable only if each measured pattern is.
struct DiskVerdict {
    DiskFinding overwrites{};
    DiskFinding appends{};
    DiskFinding both{};
};

/// The limit on p99, and how messages name it.
struct LatencyLimit {
    std::uint64_t p99_ns = consensus_p99_ns;
    std::string missed = "is over etcd's guidance of 10 ms";
    std::string met = "is under etcd's guidance of 10 ms";
    std::uint64_t stall_ns = consensus_stall_ns;
};
/// The limits of a profile.
LatencyLimit latency_limit(const Profile& profile);

/// Applies the rules that docs/hosts/reference.md lists. Reads no clock and no file.
DiskVerdict judge_disk(const DiskMeasurement& disk, const LatencyLimit& limit = {});

} // namespace promtact::gates
