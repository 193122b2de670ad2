// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A swarm seed may delay, lose or duplicate more messages than the scenario does, for the whole
// run. The bounds of a sim::Node protocol are stated for the scenario's network, and a correct
// protocol misses them on a worse one. Such a miss counts only if the nodes do not recover once
// those faults end. A run that ends before its nodes have settled is continued likewise.
#pragma once

#include <promtact/sim/run.hpp>

namespace promtact::sim {

/// Whether its liveness bounds are numbers of steps that do not grow with the delay of messages.
bool has_fixed_bounds(const Protocol& protocol);

/// Whether the run has drawn a delay, loss or duplication that those bounds do not allow for.
bool is_harsher(const Protocol& protocol, const Scenario& scenario, const Case& run);

/// Says that only a longer run can tell whether the property holds for good.
/// Requires: it has a deadline, and holds for any workload
void mark_unsettled(PropertyCount& property);
/// Removes those marks, unless `probe` is set and the run fails when it is continued without
/// clients and faults. It is then vacuous.
void resolve_unsettled(const Protocol& protocol, const Case& run, bool probe, RunReport& report);

/// Continues a run that has ended unsettled or in a stall, and withholds its pass if it then fails.
RunReport probe_the_end(
    const Protocol& protocol, const Case& run, const RunOptions& options, RunReport report);

enum class Retry : std::uint8_t {
    undecided, // or not needed
    recovered, // the seed needs a run on a better network
    failed,    // the continuation has replaced the run and the report; no seed gives that case
};

/// Continues the run on the scenario's network if it is unsettled, or if it is harsher than the
/// scenario and `report` shows a lack of progress.
Retry retry_on_own_network(
    const Protocol& protocol, const Scenario& scenario, Case& run, RunReport& report);

} // namespace promtact::sim
