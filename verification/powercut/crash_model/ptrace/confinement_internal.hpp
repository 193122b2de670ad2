// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the kernel enforces on a traced command. The tracer decides first, and can explain a
// refusal. Landlock stands behind it, for a path that changes between the tracer's look and the
// call.
#pragma once

#include "boot_internal.hpp"

namespace promtact::crash_model::traced {

/// Invalid before Linux 5.19, or if Landlock is off.
UniqueFd landlock_rules(const Layout& layout);
/// For the child, just before exec. Returns 0 or an errno, and is async-signal-safe.
int confine(const UniqueFd& landlock, const trace::SeccompProgram& filter) noexcept;

} // namespace promtact::crash_model::traced
