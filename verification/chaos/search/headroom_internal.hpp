// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs mostly wait, so a host can often take more of them than it has cores.
#pragma once

#include <cstdint>

#include <promtact/base/host/mount_table.hpp>

namespace promtact::chaos {

struct HostUse {
    std::uint64_t busy_ticks = 0; // of all CPUs, since the boot
    std::uint64_t all_ticks = 0;
    std::uint64_t available_kib = 0; // within the limits of our cgroups

    /// What cannot be read is 0.
    static HostUse now(const SystemRoots& roots = {});
};

/// How many runs a search starts at once. `asked` is the value of --jobs, or 0 for the default.
std::uint32_t jobs_at_start(std::uint32_t asked, bool own_data);

/// How many runs fit, up to twice the `jobs` that ran between the two samples.
/// `after` has the least memory that was available meanwhile.
std::uint32_t jobs_that_fit(std::uint32_t jobs, const HostUse& before, const HostUse& after);

} // namespace promtact::chaos
