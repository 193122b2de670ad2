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

} // namespace promtact::service
