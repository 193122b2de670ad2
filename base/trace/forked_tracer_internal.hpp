// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <promtact/trace/shared_tracer.hpp>

namespace promtact::process {

/// fork_under_clock_tracer() with a guest, which may be null. The tracer process has a copy of it.
int fork_under_shared_tracer(
    TracedClock& clock, TracerGuest* guest, const trace::SeccompProgram& filter);

} // namespace promtact::process
