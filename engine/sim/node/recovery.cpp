// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/engine/progress.hpp>
#include <promtact/sim/node.hpp>

#include "recovery_internal.hpp"
#include "supervisor/eventual_workloads_internal.hpp"
#include "supervisor/members_internal.hpp"

namespace promtact::sim::detail {
namespace {

bool requires_liveness(const Scenario& scenario) {
    return setting_of(scenario, std::string(require_liveness_setting), 1) != 0;
}

} // namespace

std::uint32_t tolerated_nodes(const NodeOptions<NodeBase>& options, const Scenario& scenario) {
    const bool bounded =
        (options.answer_within > 0 && scenario.workload) || !options.eventually.empty();
    // An operation can remove a node that the quorum needs. An eventually consistent node takes
    // with it the updates that it has acknowledged and not yet passed on.
    if (!bounded || !requires_liveness(scenario) || !scenario.operations.empty() ||
        program::converging_type(options, scenario) != nullptr)
        return 0;
    // No protocol that survives partitions can go on without half of its members. This limit also
    // keeps the shrinker from accusing a correct protocol on fewer nodes.
    const auto members = std::ssize(program::initial_members(options, scenario));
    const auto minority = static_cast<std::uint32_t>((members - 1) / 2);
    return std::min(options.tolerates.value_or(minority), minority);
}

Recovery::Recovery(const NodeOptions<NodeBase>& options, const Case& run) {
    engine::RunConfig config = config_of(run);
    from = engine::healed_at(config);
    if (run.revision <= Revision::third) return;
    answers_all = options.tolerates && requires_liveness(run.scenario);
    if (from) return;
    std::set<NodeId> crashed;
    for (Fault& fault : config.faults) {
        if (fault.kind != FaultKind::crash || fault.end != end_of_run) continue;
        crashed.insert_range(fault.a);
        fault.end = fault.start;
    }
    if (crashed.size() <= tolerated_nodes(options, run.scenario)) from = engine::healed_at(config);
    if (from) down.assign_range(crashed);
}

std::string Recovery::text() const {
    if (down.empty()) return {};
    const std::string ids = strings::joined(down, ", ", &NodeId::value);
    return down.size() == 1 ? format_text("node {} stays down", ids)
                            : format_text("nodes {} stay down", ids);
}

} // namespace promtact::sim::detail
