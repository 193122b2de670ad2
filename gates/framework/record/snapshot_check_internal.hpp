// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the gate disk_at_work and the rules of the verdict both know about the snapshot check.
#pragma once

#include <filesystem>
#include <string_view>

#include <promtact/gates/origin.hpp>
#include <promtact/gates/profile.hpp>
#include <promtact/gates/record.hpp>

namespace promtact::gates {

/// Present in a result whose row `snapshot_stall` was estimated.
inline constexpr const char* estimate_parameter = "estimated";

inline constexpr std::string_view separate_log_remedy =
    "use a faster volume, or give the log its own disk and test that layout with "
    "--directory LOG --snapshot-directory DATA";

inline bool is_estimate(const GateRecord& record) {
    return !parameter_of(record, estimate_parameter).empty();
}

/// Sets Profile::snapshot_filesystem, for a log in that directory of this machine.
inline Profile with_layout(Profile profile, const std::filesystem::path& log_directory) {
    if (profile.snapshot_directory.empty()) return profile;
    profile.snapshot_filesystem = local_origin(profile.snapshot_directory).filesystem;
    if (profile.snapshot_filesystem == local_origin(log_directory).filesystem)
        profile.snapshot_filesystem.clear();
    return profile;
}

} // namespace promtact::gates
