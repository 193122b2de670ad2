// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What an operator does to a running group: the words of a scenario's operations.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include <promtact/base/scenario.hpp>
#include <promtact/sim/operations.hpp>

#include "cluster.hpp"

namespace promtact::raft_sim {

/// transfer, change, add, learner, remove, replace, replace_explicit, leave, campaign, snapshot,
/// forge, tear, corrupt, interrupt: docs are in raft/sim/README.md.
const std::vector<std::string>& operator_words();

class Operator {
  public:
    using Up = std::function<bool(NodeId)>;
    Operator(Cluster& cluster, std::uint64_t seed, Up up)
        : cluster_(cluster), seed_(seed), up_(std::move(up)) {}

    /// Does it at whoever leads. times: how often it was taken or refused before
    sim::Tried carry_out(const Operation& operation, std::uint64_t times);

  private:
    using Tried = sim::Tried;
    [[nodiscard]] Member* leader() const;
    [[nodiscard]] std::vector<NodeId>
    whom(const Operation& operation, std::uint64_t times, std::span<const NodeId> all) const;
    [[nodiscard]] std::uint64_t draw(
        const Operation& operation, std::uint64_t times, std::uint64_t what,
        std::uint64_t bound) const;
    Tried transfer(const Operation& operation, std::uint64_t times);
    Tried change(const raft::ConfigurationChange& change);
    Tried drawn_change(const Operation& operation, std::uint64_t times);
    Tried steps(const Operation& operation, std::uint64_t times, raft::StepKind kind);
    Tried replace(const Operation& operation, raft::Transition transition);
    Tried spoil_start(const Operation& operation, std::uint64_t times);
    Tried forge(const Operation& operation, std::uint64_t times);

    Cluster& cluster_;
    std::uint64_t seed_;
    Up up_;
};

} // namespace promtact::raft_sim
