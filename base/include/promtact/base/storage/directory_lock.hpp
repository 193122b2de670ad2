// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Taking a data directory into use: locking it and making its path durable. The lock is flock(2)
// on the directory itself, because a lock file can be deleted while it is held.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/base/storage.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact {

enum class LockMode : std::uint8_t { shared, exclusive };

/// Locks an open file or directory until it is closed, waiting up to `patience` for another holder.
/// Errors: busy; by errno
Result<void> lock_descriptor(int fd, LockMode mode, std::chrono::milliseconds patience);

/// Makes the directory's name durable, and those of its ancestors on the same filesystem. It walks
/// "..", so the spelling of the path is irrelevant, and stops at an ancestor it may not read.
/// Errors: by errno
Result<void> sync_ancestors(int directory);

/// Locks a server's directory until the result is closed. `create` makes a missing one, durably and
/// for the owner alone. Errors: busy; by errno
Result<UniqueFd> lock_data_directory(const std::string& path, bool create);

/// Storage::claim() for an open directory. Errors: busy; by errno
Result<void> claim_directory(int directory, DirectoryLocks& held);

} // namespace promtact
