// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How many jobs a command runs by default, and the limit on open files that they share.
#pragma once

#include <cstdint>
#include <optional>

#include <promtact/base/host/mount_table.hpp>

namespace promtact {

/// An upper estimate of what one job holds at a time.
struct JobCost {
    std::uint64_t memory_mib = 64;
    std::uint64_t descriptors = 4;           ///< in the process that starts the jobs
    std::uint64_t descriptors_per_mount = 0; ///< for a job with its own view of each host mount
    std::uint64_t jobs_max = 1024;           ///< more would not finish the work sooner
};

/// One job for each CPU that this process may use, but only as many as fit in the available memory
/// and in the descriptors that it may still open. At least 1.
std::uint64_t jobs_within_limits(const JobCost& cost, const SystemRoots& roots = {});

/// The bytes that the host and each of our cgroups can still give. The page cache counts as free,
/// because the kernel reclaims it. Empty if neither says.
std::optional<std::uint64_t> available_memory(const SystemRoots& roots = {});

/// Raises this process's soft RLIMIT_NOFILE to the hard limit, and returns the limit in force.
std::uint64_t raise_descriptor_limit() noexcept;

/// Undoes raise_descriptor_limit(), unless the limit has been changed since. A child calls it just
/// before exec, so that a program under test has the user's limit. Async-signal-safe.
void restore_descriptor_limit() noexcept;

} // namespace promtact
