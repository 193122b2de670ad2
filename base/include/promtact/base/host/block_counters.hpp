// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The requests that the block layer has counted for a device. Source: Documentation/block/stat.rst
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/host/mount_table.hpp>
#include <promtact/base/result.hpp>

namespace promtact {

/// Totals of completed requests since the device was created, apart from `in_flight`.
struct BlockCounters {
    std::uint64_t reads = 0;
    std::uint64_t read_bytes = 0;
    std::uint64_t writes = 0;
    std::uint64_t write_bytes = 0;
    std::uint64_t write_ms = 0;
    std::uint64_t in_flight = 0;
    std::uint64_t busy_ms = 0;
    std::uint64_t discards = 0;
    std::uint64_t discard_ms = 0;
    /// Empty before Linux 5.5. The block layer merges concurrent flushes, and counts none for a
    /// partition or for a bio-based driver (dm, md, zram).
    std::optional<std::uint64_t> flushes{};
    std::uint64_t flush_ms = 0;

    [[nodiscard]] std::uint64_t completed() const noexcept {
        return reads + writes + discards + flushes.value_or(0);
    }
    BlockCounters& operator+=(const BlockCounters& other) noexcept;
    friend bool operator==(const BlockCounters&, const BlockCounters&) = default;
};

/// Takes the text of one file `stat`.
std::optional<BlockCounters> parse_block_counters(std::string_view text);

/// The names in /sys/block that count a disk's requests. With native NVMe multipath, those of
/// nvme0n1 are one hidden disk per path, such as nvme0c0n1. Any other device counts its own.
std::vector<std::string> counting_disks(const std::string& disk, const SystemRoots& roots = {});

/// Reads the counters of a disk or a partition, summed over its counting_disks(). It looks for
/// those at the first read, and again after a read has failed.
class BlockMeter {
  public:
    /// `device` is a kernel name, such as "vda1".
    explicit BlockMeter(std::string device, SystemRoots roots = {})
        : device_(std::move(device)), roots_(std::move(roots)) {}

    /// Errors: those of reading a file; format
    Result<BlockCounters> read();

  private:
    std::string device_;
    SystemRoots roots_;
    std::vector<std::string> counting_{};
};

/// One reading of a new BlockMeter.
Result<BlockCounters> read_block_counters(const std::string& device, const SystemRoots& roots = {});

} // namespace promtact
