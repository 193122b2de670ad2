// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/sim/aim.hpp>
#include <promtact/sim/run.hpp>

namespace promtact::sim {
namespace {

/// Resolves the faults that can start in step `next`. Returns whether there was one.
bool aim_due(Scenario& plan, Step next, const Session* session) {
    const NodeId leader = session == nullptr ? NodeId(0) : session->leader().value_or(NodeId(0));
    const auto up = [session](std::uint32_t node) {
        return session != nullptr && session->nodes().at(node - 1).up;
    };
    bool aimed = false;
    for (Fault& fault : plan.faults) {
        if (!scenario::names_role(fault) || !fault.active(next)) continue;
        auto resolved = scenario::resolve_roles(fault, plan.nodes, leader.value(), up);
        if (!resolved) continue;
        const auto on_both_sides = std::ranges::find_first_of(resolved->a, resolved->b);
        if (fault.kind == FaultKind::split && on_both_sides != resolved->a.end()) continue;
        fault = *std::move(resolved);
        fault.start = next;
        aimed = true;
    }
    return aimed;
}

} // namespace

void aim_faults(const Protocol& protocol, Case& run) {
    if (run.scenario.nodes > nodes_max) return;
    aim_due(run.scenario, Step(1), nullptr);
    // Each fault changes what follows, so the next one needs a new rehearsal.
    for (bool aimed = true;
         aimed && std::ranges::any_of(run.scenario.faults, scenario::names_role);) {
        aimed = false;
        bool over = false;
        const auto look = [&](const Session& session) {
            const Step next = session.place().step + 1;
            over = next.value() > run.scenario.steps;
            aimed = !over && aim_due(run.scenario, next, &session);
        };
        const Case rehearsal = run;
        static_cast<void>(run_case(protocol, rehearsal, {.after_step = look, .interrupted = [&] {
                                                             return aimed || over;
                                                         }}));
    }
}

std::vector<engine::PlanProblem> fault_problems(
    const Case& run, const engine::Membership& members, const engine::Abilities& abilities,
    bool reports_leader) {
    engine::RunConfig config = engine::config_of(run.scenario);
    std::vector<engine::PlanProblem> problems;
    for (std::size_t i = 0; i < config.faults.size() && run.scenario.nodes <= nodes_max; ++i) {
        Fault& fault = config.faults[i];
        if (scenario::needs_leader(fault) && !reports_leader) {
            problems.push_back(
                {i, "the protocol does not report a leader; give node ids, or set "
                    "Parts::leader_term"});
        }
        std::erase_if(fault.a, scenario::is_role);
        std::erase_if(fault.b, scenario::is_role);
    }
    for (engine::PlanProblem& problem : engine::PlanCheck(config, members, abilities).run())
        problems.push_back(std::move(problem));
    return problems;
}

} // namespace promtact::sim
