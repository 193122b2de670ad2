// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the hardware says about itself. Nothing stands for a value that the host does not show.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/gates/storage_stack.hpp>

#include "peer_support/socket_internal.hpp"
#include "storage_support/nvme_internal.hpp"
#include "storage_support/thin_pool_internal.hpp"

namespace promtact::gates::hardware_health {

struct Drive {
    std::string name{};
    bool gets_writes = true; // false for a spare or faulty member of an array
    Result<nvme::Health> health = nvme::Health{};
    std::optional<bool> temperature_alarm{}; // from hwmon, which any user can read
};

struct Array {
    std::string name{};
    std::uint64_t missing = 0; // disks
    std::string action{};      // as md/sync_action names it
    std::string inspect{};     // the command that shows its members
};
/// From the status line of the device mapper's `raid` target, which LVM uses.
Array parse_raid_status(const std::string& name, const std::string& status);

struct Link {
    std::string name{};
    std::uint64_t megabits = 0; // per second
    bool half_duplex = false;
};

struct Hardware {
    std::string device{}; // of the filesystem; empty if none is visible
    std::string filesystem{};
    std::vector<Drive> drives{};
    std::vector<Array> arrays{};
    Result<std::vector<ThinPool>> pools = std::vector<ThinPool>{};
    std::optional<std::uint64_t> filesystem_errors{};
    std::optional<std::uint64_t> corrupted_memory_kib{};
    std::vector<Link> links{};
};

/// All but the links.
Hardware read_hardware(const StorageStack& stack, const SystemRoots& roots = {});

struct Route {
    std::string interface {};
    std::vector<std::uint8_t> destination{}; // 4 or 16 bytes
    std::size_t prefix_bits = 0;
    std::uint32_t metric = 0;
};
/// A line of /proc/net/route or /proc/net/ipv6_route. Nothing if it is no usable route.
std::optional<Route> parse_route(const std::string& line);

/// The network adapters that report a speed, on the routes to the peers, or else on the default
/// route. It looks below bonds, bridges and VLANs, and sends nothing.
std::vector<Link> read_links(std::span<const peer::Address> peers, const SystemRoots& roots = {});

} // namespace promtact::gates::hardware_health
