// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The warning about the files that a program wrote outside {data}.
#pragma once

#include <promtact/durability/runner.hpp>

namespace promtact::durability {

/// Names the report's `outside_files`, except for the caches of compilers and test runners.
void warn_of_untested_files(const Plan& plan, Report& report);

} // namespace promtact::durability
