// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Tells a data directory from its copy. The file LOCATION holds the inode numbers and birth times
// of the directory, of wal/SUPER and of itself, which no copy keeps. Each write makes a new file,
// so an earlier copy also shows if it was written over the existing files.
#pragma once

#include <string>

#include <promtact/base/result.hpp>

namespace promtact::service {

inline constexpr const char* location_name = "LOCATION";

/// Host::was_copied()
[[nodiscard]] bool differs_from_location_file(const std::string& directory);
/// Host::record_location(). Atomic. Errors: by errno
Result<void> write_location_file(const std::string& directory);

} // namespace promtact::service
