// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// From the number of a block device to its folder in sysfs.
#pragma once

#include <filesystem>
#include <optional>
#include <string_view>

#include <promtact/base/host/mount_table.hpp>
#include <promtact/base/result.hpp>

namespace promtact {

/// Takes "254:0".
std::optional<DeviceNumber> parse_device_number(std::string_view text);

/// The canonical folder, also where /sys/dev/block is masked, as it is by Podman.
/// Errors: not_found when sysfs knows no block device of that number
Result<std::filesystem::path> block_folder(DeviceNumber number, const SystemRoots& roots = {});

} // namespace promtact
