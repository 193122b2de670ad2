// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Tells a log line on the writer's standard output from an acknowledgement that the program broke.
#pragma once

#include <promtact/crash_model/cause.hpp>

#include "trial/subject_internal.hpp"

namespace promtact::powercut {

/// For a line that the checker rejects whatever was written. Errors: invalid_argument, quoting it,
/// if it does not look like the lines that the checker does verify; those of running the checker.
Result<void> refuse_stray_line(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause);

} // namespace promtact::powercut
