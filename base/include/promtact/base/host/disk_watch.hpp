// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What reaches the disks below a file: flushes and writes, counted by the block layer, not by us.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <promtact/base/host/block_device.hpp>
#include <promtact/base/result.hpp>

namespace promtact {

/// Differences of two readings. Everybody's traffic on these disks is counted, not only ours.
struct DiskTraffic {
    std::uint64_t flushes = 0;
    std::uint64_t writes = 0;
    std::uint64_t write_bytes = 0;
    friend bool operator==(const DiskTraffic&, const DiskTraffic&) = default;
    DiskTraffic& operator+=(const DiskTraffic& other) noexcept;
};

/// Later minus earlier; a counter that went backwards (a device was re-made) counts as 0.
DiskTraffic operator-(const DiskTraffic& later, const DiskTraffic& earlier) noexcept;

/// Whether the kernel queues a disk's requests, and so counts its flushes. Drivers such as md, most
/// of dm, pmem and ZFS volumes have no queue.
bool has_request_queue(const std::string& disk, const SystemRoots& roots = {});

/// The slaves that a device writes to: all but the spare and faulty members of an md array.
std::vector<std::string>
active_slaves(const BlockDeviceFacts& device, const SystemRoots& roots = {});

/// The disks of a device's stack at which its flushes are counted. On each way down, that is the
/// first with a request queue, such as a drive or a dm-multipath device, or else the last.
class DiskWatch {
  public:
    /// Errors: unsupported when such a disk has no flush counter (Linux before 5.5), or has a
    /// volatile cache but no request queue.
    static Result<DiskWatch> below(const BlockDeviceFacts& device, const SystemRoots& roots = {});

    [[nodiscard]] const std::vector<BlockDeviceFacts>& disks() const noexcept { return disks_; }
    /// "vda" or "sda+sdb"
    [[nodiscard]] std::string names() const;
    /// True when some disk declares a volatile cache, so that a sync must reach it as a flush.
    [[nodiscard]] bool expects_flushes() const noexcept;

    /// The watch of only those disks that declare a volatile cache.
    [[nodiscard]] DiskWatch cached() const;

    /// The sums since the devices were made.
    [[nodiscard]] Result<DiskTraffic> read() const;

  private:
    DiskWatch(std::vector<BlockDeviceFacts> disks, SystemRoots roots)
        : disks_(std::move(disks)), roots_(std::move(roots)) {}

    std::vector<BlockDeviceFacts> disks_;
    SystemRoots roots_;
};

} // namespace promtact
