// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The checks of host_health that need no measurement.
#pragma once

#include <filesystem>
#include <vector>

#include <promtact/gates/check.hpp>
#include <promtact/gates/profile.hpp>

namespace promtact::gates {

/// The room on the directory's volume, and the limits of this process. Needs no privilege.
std::vector<Check> present_limits(const std::filesystem::path& directory, const Profile& profile);

} // namespace promtact::gates
