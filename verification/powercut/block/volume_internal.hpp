// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <filesystem>
#include <string>
#include <utility>

#include <promtact/block/volume.hpp>

#include "disk_internal.hpp"

namespace promtact::block {

struct Volume::State {
    State(Disk made, FileSystem file_system, const std::filesystem::path& where)
        : disk(std::move(made)), kind(file_system), mount_point(where), data(where / "data") {}
    State(const State&) = delete;
    State& operator=(const State&) = delete;
    ~State();

    Disk disk;
    FileSystem kind;
    std::filesystem::path mount_point;
    std::filesystem::path data;
    bool anchored = false; // the mount point is bound onto itself
    bool mounted = false;
    bool formatted_only = false; // never cut, so there is nothing to repair
    std::string repair_log{};    // of e2fsck, since the last complete_half_done()
};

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
