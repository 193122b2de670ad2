// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// File operations of the system's Host. Errors: by errno
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "disk/host.hpp"

namespace promtact::service {

/// Host::overwrite(), on a thread of its own.
PendingWrite overwrite_on_thread(const std::string& path, std::uint64_t offset, std::string bytes);
/// Host::copy_file(). The copy has the original's mode, and its owner if we may set that.
Result<void> copy_file_atomic(const std::string& from, const std::string& to);
/// Creates the directory, or durably removes the files in it. An existing directory is kept:
/// without a journal, a removed one can come back after a power cut, with entries that lead to the
/// files which have taken its inodes since.
Result<void> make_empty_directory(const std::string& path);
/// Lets btrfs overwrite the files of a log in place, so that preallocation works and a full disk
/// fails no commit. Existing files without that attribute are replaced by copies. It does nothing
/// on other file systems, and only logs a failure. Requires: the log is not open
void turn_off_copy_on_write(const std::string& log_directory);

} // namespace promtact::service
