// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets code outside a cluster of sim::Node act as its operator.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include <promtact/sim/node.hpp>

namespace promtact::sim::detail {

struct NodeWorld;

/// The client number of a supervisor's own requests.
inline constexpr std::uint64_t supervisor_client = 0;

/// Valid while the session lasts.
struct ClusterAccess {
    NodeWorld* world = nullptr;
    std::function<NodeHost&(NodeId)> host{};
    std::function<bool(NodeId)> runs{};
    std::function<void(NodeId, const Request&)> submit{}; // requires: the node is up
    std::function<void()> run_handlers{};
};

enum class Admission : std::uint8_t {
    owed,     // the liveness bounds count the request
    not_owed, // the node gets it, and may ignore it
    withheld, // the node does not get it
};

/// An operation as a node gets it.
struct Offer {
    std::string name{};
    std::vector<NodeId> targets{};
    /// Called when the effects of the handler have been carried out; never if the node crashes
    /// first.
    std::function<void(Tried)> done{};
};

/// Hears what nodes report. Like a message, a report counts only if the node survives the syncs
/// before it.
class NodeReports {
  public:
    virtual ~NodeReports() = default;

    virtual void accepted(NodeId /*node*/, const Offer& /*offer*/) {}
    virtual void report_members(
        NodeId /*node*/, const std::set<NodeId>& /*members*/, std::uint64_t /*version*/) {}
    /// value: sorted JSON
    // NOLINTNEXTLINE(performance-unnecessary-value-param): an override keeps it
    virtual void observe(NodeId /*node*/, const std::string& /*property*/, std::string /*value*/) {}
};

} // namespace promtact::sim::detail
