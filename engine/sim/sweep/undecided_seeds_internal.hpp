// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node program's eventual property is decided at once if it holds, but only after a wait if it
// does not. So the seeds that break it may all be vacuous, and a sweep would pass on the others.
#pragma once

#include <cstdint>
#include <optional>

#include <promtact/sim/run.hpp>

namespace promtact::sim {

/// The steps in which the eventual properties that the run left open would fail. Nothing if there
/// are none, or if that is too far off.
std::optional<std::uint64_t> steps_to_decide(const Protocol& protocol, const RunReport& report);

/// Repeats the run with those steps. If it then fails, that replaces the run and the report.
bool fails_in_overtime(const Protocol& protocol, Case& run, RunReport& report);

/// For a run whose added faults have pushed its deadlines beyond its end, which the scenario's
/// author could not allow for. The run that reaches them replaces this one and its report.
bool runs_to_deadlines(const Protocol& protocol, Case& run, RunReport& report);

} // namespace promtact::sim
