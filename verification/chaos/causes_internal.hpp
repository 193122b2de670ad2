// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sets a failure beside the faults around it. Nothing here changes a verdict.
#pragma once

#include <string>
#include <vector>

#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// The value of Report::causes. Requires: all else in the report is final
std::vector<std::string> find_causes(const Plan& plan, const Report& report);

} // namespace promtact::chaos
