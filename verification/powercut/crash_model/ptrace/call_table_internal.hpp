// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The system calls at which a traced program stops.
#pragma once

#include <promtact/trace/seccomp_filter.hpp>
#include <promtact/trace/system_calls.hpp>

namespace promtact::crash_model::traced {

using trace::FileArgument;
using Kind = trace::CallKind;
using Rule = trace::SystemCall;

/// Frequent calls that change nothing, and so are recorded only on request.
struct Extras {
    bool reads = false;
    bool opens = false;
    bool closes = false;
    bool listings = false;
    bool lookups = true; // and locks, and opens that only read; the overlay needs them all
};

/// Whether this command of fcntl() takes, releases or tests a lock.
bool is_lock_command(int command);
/// Also stops every call of another architecture. Calls that are newer than the table get ENOSYS.
trace::SeccompProgram filter_for(const Extras& extras);

} // namespace promtact::crash_model::traced
