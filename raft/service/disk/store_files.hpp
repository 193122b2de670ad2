// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Moves and copies the files of a store that is not open. Each function may be interrupted by a
// crash and called again. `path` is the data directory. Durable: yes. Errors: the host's
#pragma once

#include <string>

#include "disk/host.hpp"

namespace promtact::service {

inline constexpr const char* partial_log = "/wal.partial";
inline constexpr const char* rebuilt_log = "/wal.rebuilt"; // complete, and not yet in its place

/// Renames `from` to `original`.damaged, with a number if that exists.
Result<void> set_aside(Host& host, const std::string& from, const std::string& original);
/// If there is a rebuilt log, sets the old one aside and puts the new one into wal/.
Result<void> install_rebuilt_log(Host& host, const std::string& path);
/// Replaces linked files by copies. The store refuses them, since it would change a backup.
Result<void> copy_linked_files(Host& host, const std::string& path);

} // namespace promtact::service
