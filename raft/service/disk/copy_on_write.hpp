// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string>

namespace promtact::service {

/// Lets btrfs overwrite the files of a log in place, so that preallocation works and a full disk
/// fails no commit. Existing files without that attribute are replaced by copies. It does nothing
/// on other file systems, and only logs a failure. Requires: the log is not open
void turn_off_copy_on_write(const std::string& log_directory);

} // namespace promtact::service
