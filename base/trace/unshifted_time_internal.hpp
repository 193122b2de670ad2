// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sources of time that the clock tracer cannot shift, and therefore reports.
#pragma once

#include <optional>

#include <promtact/trace/clock_tracer.hpp>
#include <promtact/trace/system_calls.hpp>

#include "tracee_internal.hpp"

namespace promtact::process {

/// Whether it is open() or a relative other than creat(), which cannot read.
bool opens_to_read(const trace::SystemCall& call);
/// Adds rules that stop the calls that may use such a source.
void trace_unshifted_time(trace::SeccompFilter& filter);
/// At the entry of a call. Empty unless those rules stop it.
std::optional<UnshiftedTime> unshifted_time_of(pid_t thread, const Registers& registers);

} // namespace promtact::process
