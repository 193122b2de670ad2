// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The supervisor of a run with operations, eventual properties or eventual consistency.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "convergence_internal.hpp"
#include "kills_internal.hpp"
#include "node/recovery_internal.hpp"
#include "observed_internal.hpp"
#include "operator_internal.hpp"

namespace promtact::sim::program {

class RunSupervisor final : public detail::NodeReports, private engine::FateEditor {
  public:
    /// Lifetime: the options outlive it.
    RunSupervisor(
        const NodeOptions<NodeBase>& options, const Case& run, const detail::Recovery& recovery);

    // For the cluster.
    /// Before the first step.
    void attach(detail::ClusterAccess cluster);
    /// As Parts::operate.
    Tried operate(const Operation& operation, std::uint64_t times);
    /// changes: the request may change the state
    detail::Admission admit(NodeId node, const Request& request, bool changes);
    void answered(const engine::ClientAnswer& answer);
    void crashed(NodeId node);
    void end_step();

    // For the nodes.
    void accepted(NodeId node, const detail::Offer& offer) override;
    void
    report_members(NodeId node, const std::set<NodeId>& members, std::uint64_t version) override;
    void observe(NodeId node, const std::string& property, std::string value) override;

    // For the predicates of NodeOptions::eventually.
    /// The predicate's result for the members that return; false while one of them is down.
    [[nodiscard]] Holds on_members(const NodeOptions<NodeBase>::Property& property) const;
    /// Whether no operation has disturbed the last `within` steps.
    [[nodiscard]] bool is_undisturbed() const;
    /// The property has come to hold, and must stay true from now on.
    void keep_true(const NodeOptions<NodeBase>::Property& property);

    // For the session.
    /// Both return what the engine must get in place of the argument, which may be nullptr.
    engine::FateEditor* intercept(engine::FateEditor* editor);
    EventSink* intercept(EventSink* sink);
    [[nodiscard]] const std::optional<Breach>& breach() const { return breach_; }
    /// Two configurations with one version. The run goes on, and shows what follows from it.
    [[nodiscard]] const std::string& conflict() const { return ledger_.conflict(); }
    /// After the last step: an operation that never finished, or a property that does not stay
    /// true.
    [[nodiscard]] std::optional<Breach> last_breach() const;
    void count_properties(std::vector<PropertyCount>& all) const;

  private:
    struct Coverage {
        std::string goal{};
        std::uint64_t accepted = 0;
        std::uint64_t tested = 0;
    };

    void edit(const engine::FateKey& key, engine::Fate& fate) override;
    void declare_goal(const std::string& operation);
    void note_tested(std::string_view operation);
    void disturb();
    void trace_notes();
    void excuse_operations();
    /// The members without those that stay down.
    [[nodiscard]] std::set<NodeId> survivors() const;
    [[nodiscard]] PropertyCount finish_count() const;
    [[nodiscard]] std::optional<Breach> overdue_operation() const;

    const NodeOptions<NodeBase>& options_;
    QuietTime quiet_;
    detail::ClusterAccess cluster_{};
    std::optional<Members> members_{}; // from attach(), as the next
    std::optional<Operator> operator_{};
    std::optional<Convergence> convergence_{};
    std::map<std::string, ObservedProperty> observed_{};
    std::optional<Step> disturbed_{};                         // by the last operation
    std::map<std::string, Coverage, std::less<>> coverage_{}; // by operation
    consistency::OperatorLedger ledger_{};
    std::map<NodeId, std::optional<std::uint64_t>> terms_{}; // in which each node leads
    std::map<const Operation*, std::size_t> indices_{};      // for the ledger; never iterated
    std::uint64_t offers_ = 0;
    std::vector<std::pair<NodeId, std::string>> notes_{}; // for the trace, of this step
    std::string note_{};                                  // that is being traced
    engine::FateEditor* editor_ = nullptr;
    std::unique_ptr<EventSink> sink_{};
    std::optional<Breach> breach_{};
};

/// Gives the run the verdicts of its oversight and the events of its kills. Lifetime: `inner` owns
/// both, and either may be nullptr.
std::unique_ptr<Session>
with_oversight(std::unique_ptr<Session> inner, RunSupervisor* oversight, Kills* kills);

} // namespace promtact::sim::program
