// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Faults aimed at "leader", "follower" or "others" in a simulated run.
#pragma once

#include <vector>

#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// Replaces roles by node ids. It runs the case up to the last such fault to see which nodes lead,
/// so the result can be recorded and shrunk like any other case. A fault starts late if there is no
/// leader yet. If there is none in its whole window, it keeps its roles and never fires.
/// Requires: protocol.problems(run) finds none
void aim_faults(const Protocol& protocol, Case& run);

/// The faults of the case that a cluster cannot carry out, including those that name roles.
std::vector<engine::PlanProblem> fault_problems(
    const Case& run, const engine::Membership& members, const engine::Abilities& abilities,
    bool reports_leader);

} // namespace promtact::sim
