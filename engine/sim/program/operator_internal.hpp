// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Offers a scenario's operations to the nodes until they accept or decline them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <promtact/sim/program_wire.hpp>

#include "members_internal.hpp"

namespace promtact::sim::program {

/// Protocol::nemesis of a program.
void draw_operations(std::span<const OperationType> types, Case& run, std::uint64_t count_max);

/// An "operation" event.
struct Offer {
    std::string name{};
    std::vector<NodeId> targets{};
    /// Called when the effects of the answer have been carried out; never if the node crashes
    /// first.
    std::function<void(Tried)> done{};
};

class Operator {
  public:
    using Deliver = std::function<void(NodeId, Offer)>;
    /// Lifetime: the cluster and the members outlive it.
    Operator(const detail::ClusterAccess& cluster, const Members& members, Deliver deliver)
        : cluster_(cluster), members_(members), deliver_(std::move(deliver)) {}

    /// As Parts::operate.
    Tried operate(const Operation& operation, const OperationType& type, std::uint64_t times);
    void crashed(NodeId node);
    /// Whether a member has yet to decide about its last offer.
    [[nodiscard]] bool awaits_member(const Operation& operation) const;

  private:
    struct Attempt {
        std::vector<NodeId> targets{};
        std::map<NodeId, std::optional<Tried>> receivers{}; // nothing: it is in the node's queue
        std::uint64_t tries = 0;
    };

    [[nodiscard]] NodeId leader_or_substitute(std::uint64_t turn) const;
    void choose(Attempt& attempt, const Operation& operation, bool to_leader, std::uint64_t times);

    const detail::ClusterAccess& cluster_;
    const Members& members_;
    Deliver deliver_;
    std::map<const Operation*, Attempt> attempts_{}; // nothing depends on their order
};

} // namespace promtact::sim::program
