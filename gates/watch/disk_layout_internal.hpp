// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which disks work together, and which of them to name. The tracer knows only the disk that got a
// thread's last request, which in a mirror is the same one whichever is slow.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <promtact/base/host/block_counters.hpp>
#include <promtact/base/host/block_device.hpp>

#include "ledger_internal.hpp"

namespace promtact::gates::stalls {

/// Of dm, md, btrfs and NVMe multipath, as they are when it is made. Used by one thread.
class DiskLayout {
  public:
    /// `used` are the devices that the server is known to write to.
    explicit DiskLayout(const std::vector<BlockDeviceFacts>& used, SystemRoots roots = {});

    /// Connected disks share one stack. A disk that is not listed is a stack by itself.
    [[nodiscard]] const std::map<DeviceNumber, DeviceNumber>& stacks() const { return stacks_; }
    /// The NVMe namespace of a hidden path to it; any other disk itself.
    [[nodiscard]] DeviceNumber visible(DeviceNumber disk) const;
    /// Reads the counters of the members of the server's arrays.
    void poll(std::uint64_t now_ns);
    /// If the stall's disk is in an array: the one member that was slow, or else the array.
    std::string name(const Stall& stall);

  private:
    using Names = std::set<std::string>;
    struct Array {
        std::string name{};
        Names devices{}; // itself, and all below and above it
        Names disks{};   // at the bottom
        bool used = false;
    };
    struct Reading {
        std::uint64_t at_ns = 0;
        std::uint64_t write_ns = 0;
        std::uint64_t completed = 0;
        bool busy = false;
        std::uint64_t stuck_ns = 0; // for which it has been busy without a completion
    };
    void join(DeviceNumber one, DeviceNumber other);
    void add_paths();
    void add_group(const std::string& name, const std::vector<std::string>& members);
    [[nodiscard]] std::uint64_t write_ns_since(const std::string& disk, std::uint64_t at_ns) const;

    SystemRoots roots_;
    Names used_{};
    std::map<DeviceNumber, DeviceNumber> stacks_{};
    std::map<DeviceNumber, DeviceNumber> namespaces_{}; // by path
    std::vector<Array> arrays_{};
    std::map<std::string, std::deque<Reading>> readings_{};
    std::map<std::string, BlockMeter> meters_{};
};

} // namespace promtact::gates::stalls
