// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What is wrong with a scenario, known before anything is run. All of it, one a line with its place
// in the file; empty: nothing.
#pragma once

#include <cstdint>
#include <string>

#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// What of a case the protocol cannot do.
std::string case_problems(const Protocol& protocol, const Case& run, const std::string& path);

/// Who looks for the goals that a scenario expects.
enum class LookedFor : std::uint8_t { by_runs, by_search };

/// The same of what somebody wrote, and what cannot be meant although it could be run: more voters
/// than nodes, a goal that nobody looks for. Cases are not asked that: one that is made small loses
/// nodes, and one that was kept may name goals of its time. Making a cluster is part of it.
std::string scenario_problems(
    const Protocol& protocol, const Scenario& scenario, const std::string& path,
    LookedFor goals = LookedFor::by_runs);

} // namespace promtact::sim
