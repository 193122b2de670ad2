// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sources of time that the clock tracer cannot shift, and therefore reports.
#pragma once

#include <optional>

#include <promtact/base/clock_tracer.hpp>

#include "tracee_internal.hpp"

namespace promtact::process {

/// Adds a seccomp filter that stops the calls that may use such a source. Returns 0 or an errno.
int stop_at_unshifted_time();
/// At the entry of a call. Empty unless that filter stops it.
std::optional<UnshiftedTime> unshifted_time_of(pid_t thread, const Registers& registers);

} // namespace promtact::process
