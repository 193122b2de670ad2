// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A property of NodeOptions::eventually that must stay true: a predicate that has come to hold, or
// that all members observe the same value, and not false or null.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <promtact/consistency/stability.hpp>
#include <promtact/sim/holds.hpp>

#include "quiet_internal.hpp"

namespace promtact::sim::program {

/// Replicas also agree before their first update, so it must hold again whenever it ceases to.
class ObservedProperty {
  public:
    /// Lifetime: `quiet` outlives it.
    ObservedProperty(
        std::string name, const QuietTime& quiet, std::function<Holds()> predicate = {})
        : name_(std::move(name)), quiet_(quiet), predicate_(std::move(predicate)) {}

    /// value: sorted JSON
    void observe(NodeId node, std::string value);
    void crashed(NodeId node) { values_.erase(node); }
    std::optional<Breach> end_step(const std::set<NodeId>& members, Step now);
    /// After the last step: whether it keeps ceasing to hold.
    [[nodiscard]] std::optional<Breach> flapping() const;
    [[nodiscard]] PropertyCount count() const;

  private:
    /// Empty if it holds.
    [[nodiscard]] std::string obstacle(const std::set<NodeId>& members) const;

    std::string name_;
    const QuietTime& quiet_;
    std::function<Holds()> predicate_; // empty: the nodes observe values
    std::map<NodeId, std::string> values_{};
    Step owed_since_{};
    Step watched_since_{};
    consistency::Stability stability_{}; // since then
    std::string last_lapse_{};
    std::set<NodeId> advanced_{}; // from one value to another, since then
    std::uint64_t evaluations_ = 0;
    bool holds_ = false;
    bool overdue_ = false;
};

} // namespace promtact::sim::program
