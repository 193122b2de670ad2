// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What differs between file systems: how to make, recover and mount them.
#pragma once

#include <filesystem>
#include <string>

#include <promtact/block/volume.hpp>

namespace promtact::block {

Result<void> format_device(FileSystem kind, const std::string& device);
/// Returns what the tool printed. Errors: corrupt
Result<std::string> repair_device(FileSystem kind, const std::string& device);
/// Errors: corrupt; denied
Result<void>
mount_device(FileSystem kind, const std::string& device, const std::filesystem::path& where);
/// See Volume::commit_journal().
Result<void>
commit_metadata(FileSystem kind, const std::string& device, const std::filesystem::path& where);

} // namespace promtact::block
