// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>

#include <promtact/sim/aim.hpp>
#include <promtact/sim/run.hpp>

namespace promtact::sim {
namespace {

/// The fault with node ids, if it can start in step `next`. session: null before the first step
std::optional<Fault>
aimed_at(const Fault& fault, std::uint32_t nodes, Step next, const Session* session) {
    if (!fault.active(next)) return std::nullopt;
    const NodeId leader = session == nullptr ? NodeId(0) : session->leader().value_or(NodeId(0));
    const auto up = [session](std::uint32_t node) {
        return session != nullptr && session->nodes().at(node - 1).up;
    };
    std::optional<Fault> resolved = scenario::resolve_roles(fault, nodes, leader.value(), up);
    if (!resolved) return std::nullopt;
    const auto on_both_sides = std::ranges::find_first_of(resolved->a, resolved->b);
    if (fault.kind == FaultKind::split && on_both_sides != resolved->a.end()) return std::nullopt;
    resolved->start = next;
    return resolved;
}

/// Resolves the roles of a scenario step by step.
class Aim {
  public:
    explicit Aim(Scenario& plan) : plan_(plan) {
        for (std::size_t i = 0; i < plan.faults.size(); ++i)
            if (scenario::names_role(plan.faults[i])) waiting_.emplace(plan.faults[i].start, i);
    }

    /// Resolves the faults that can start in step `next`, and passes them to the session, if any.
    void look(Step next, Session* session) {
        if (next.value() > plan_.steps) return waiting_.clear();
        for (auto one = waiting_.begin(); one != waiting_.end() && one->first <= next;) {
            Fault& fault = plan_.faults[one->second];
            const std::optional<Fault> resolved = aimed_at(fault, plan_.nodes, next, session);
            if (resolved) fault = *resolved;
            if (resolved && session != nullptr) {
                has_aimed_ = true;
                if (!session->aim(one->second, fault)) is_followed_ = false;
            }
            one = resolved || fault.end <= next ? waiting_.erase(one) : std::next(one);
        }
    }
    /// Runs the case while faults wait. Returns whether another run may resolve more of them.
    bool rehearse(const Protocol& protocol, const Case& run) {
        if (waiting_.empty()) return false;
        has_aimed_ = false;
        is_followed_ = true;
        RunOptions options;
        options.after_step = [this](Session& session) { look(session.place().step + 1, &session); };
        options.interrupted = [this] { return waiting_.empty() || !is_followed_; };
        static_cast<void>(run_case(protocol, Case(run), options));
        // A protocol reads the plan at the start. So it may have stopped only because it did not
        // know the nodes of a fault, such as one that it must not expect to recover.
        return has_aimed_;
    }

  private:
    Scenario& plan_;
    std::multimap<Step, std::size_t> waiting_{}; // the indices of faults, by their start
    bool has_aimed_ = false;                     // in the last rehearsal
    bool is_followed_ = true;                    // its session has taken in every fault
};

} // namespace

void aim_faults(const Protocol& protocol, Case& run) {
    if (run.scenario.nodes > nodes_max) return;
    Aim aim(run.scenario);
    aim.look(Step(1), nullptr);
    while (aim.rehearse(protocol, run)) {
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
    problems.append_range(engine::PlanCheck(config, members, abilities).run());
    return problems;
}

} // namespace promtact::sim
