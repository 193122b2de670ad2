// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Scenarios with less in them than one that fails: some seed of them may fail alike, and what is
// made small then is small already.
#pragma once

#include <vector>

#include <promtact/base/scenario.hpp>

namespace promtact::sim {

/// Each has one thing less: faults, what an operator does, what clients do. Chance stays: a failure
/// for which it has less to offer may need more of it.
std::vector<Scenario> simpler_scenarios(const Scenario& scenario);

} // namespace promtact::sim
