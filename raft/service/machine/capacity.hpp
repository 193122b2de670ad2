// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How much state a machine can hold.
#pragma once

#include <cstdint>
#include <string>

#include <promtact/base/host/mount_table.hpp>

namespace promtact::service {

/// In bytes, the lowest of RAM, RLIMIT_DATA, RLIMIT_AS and the cgroups' memory.max and memory.high.
std::uint64_t memory_limit(const SystemRoots& roots = {});

/// The quota of a member whose cluster file sets none. It follows the size of the file system; the
/// memory limits (RAM, cgroups, RLIMIT_DATA, RLIMIT_AS) are read once.
std::uint64_t quota_for(const std::string& data_dir);

} // namespace promtact::service
