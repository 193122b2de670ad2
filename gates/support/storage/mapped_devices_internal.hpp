// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Asks the device mapper for the status of its targets. It changes nothing, and only root may ask.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/host/block_device.hpp>

namespace promtact::gates {

struct MappedTarget {
    std::string name{}; // of its device, as dmsetup shows it
    std::uint64_t sectors = 0;
    std::string status{};
    std::string type{};
};

/// The mapped devices below a device, and the device itself, whose table starts with that type.
/// An empty type stands for any.
/// Errors: denied or not_found, if there are mapped devices and this process may not ask about them
Result<std::vector<MappedTarget>>
targets_below(const BlockDeviceFacts& device, std::string_view type, const SystemRoots& roots);

} // namespace promtact::gates
