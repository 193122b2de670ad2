// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The rules for operators' events, such as a change of members: docs/simulate/properties.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace promtact::consistency {

/// Nodes count from 1.
using NodeSet = std::set<std::uint32_t>;

/// The property that OperatorLedger::conflict() violates.
inline constexpr std::string_view configuration_property = "one configuration per version";
/// An operation that names no node moves on to another target after so many offers.
inline constexpr std::uint64_t offers_per_target = 16;

/// Whether the operation is `add` or `remove`.
bool changes_members(std::string_view operation);
/// Whether possible_targets() finds any in a cluster of that size.
bool has_target(std::string_view operation, std::size_t members, std::uint32_t nodes);

/// A cluster as its operator sees it.
struct Roster {
    std::uint32_t nodes = 0;
    NodeSet members{};
    NodeSet ever_members{};
    std::uint32_t leader = 0; // 0: none
};
/// The nodes from which an operation that names none takes its target.
NodeSet possible_targets(std::string_view operation, const Roster& roster);

/// The configurations that the nodes have reported, and the operations that they have yet to
/// finish. Times are steps.
class OperatorLedger {
  public:
    /// An operation that is postponed, or accepted and not yet in the configuration.
    struct Unfinished {
        std::uint64_t since = 0;
        std::string text{};
        bool accepted = false;
    };
    /// An `accept` effect.
    struct Acceptance {
        std::string operation{};
        NodeSet targets{};
        std::uint32_t node = 0;
        bool leads = false;
        std::uint64_t step = 0;
    };

    /// Starts with the initial configuration, which has no version.
    explicit OperatorLedger(NodeSet members = {});

    /// A member has been offered the operation of that index, and has not decided.
    void postponed(std::size_t index, std::string_view operation, std::uint64_t step);
    /// That operation is decided, or no member is asked any more.
    void closed(std::size_t index) { postponed_.erase(index); }
    /// An `add` or `remove` is unfinished until a configuration shows it.
    void accepted(const Acceptance& one);
    /// Returns whether it is the newest configuration.
    bool report(std::uint32_t node, const NodeSet& members, std::uint64_t version);

    /// A correct protocol may drop the changes that this node has accepted.
    void crashed(std::uint32_t node);
    /// It may drop all accepted changes.
    void leadership_changed() { changes_.clear(); }
    /// It may drop those that a node had to pass on to its leader.
    void network_failed();

    /// The newest configuration.
    [[nodiscard]] const NodeSet& members() const { return members_; }
    /// Whether any node has reported a configuration. Until then no accepted change is unfinished.
    [[nodiscard]] bool has_reports() const { return !versions_.empty(); }
    /// The oldest one.
    [[nodiscard]] std::optional<Unfinished> unfinished() const;
    /// The first two configurations with one version, in words; empty if there are none.
    [[nodiscard]] const std::string& conflict() const { return conflict_; }

  private:
    struct Reported {
        std::uint32_t node = 0;
        NodeSet members{};
    };

    void drop_finished();

    NodeSet members_;
    std::map<std::uint64_t, Reported> versions_{};
    std::map<std::size_t, Unfinished> postponed_{};
    std::map<std::uint32_t, Acceptance> changes_{}; // the last of each target
    std::string conflict_{};
};

} // namespace promtact::consistency
