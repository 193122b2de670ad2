// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <vector>

#include <promtact/chaos/plan.hpp>
#include <promtact/workload/driver.hpp>

namespace promtact::chaos {

/// What each client of client_seats() does.
std::vector<workload::Mix> mixes_of(const Plan& plan);
/// How the clients of the plan pad their values.
workload::ValueSizes value_sizes_of(const Plan& plan);

} // namespace promtact::chaos
