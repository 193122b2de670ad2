// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <cstdint>

#include <sched.h>

namespace promtact {

/// The number of CPUs that this thread may run on, or `unknown` if the kernel does not say.
inline std::uint64_t usable_cores(std::uint64_t unknown = 1) {
    cpu_set_t allowed{};
    if (::sched_getaffinity(0, sizeof allowed, &allowed) != 0) return unknown;
    return static_cast<std::uint64_t>(CPU_COUNT(&allowed));
}

} // namespace promtact
