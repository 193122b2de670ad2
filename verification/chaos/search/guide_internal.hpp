// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Chooses the episodes of each run. The kinds take turns, and what is untried comes first.
#pragma once

#include <array>

#include <promtact/search/search.hpp>

#include "episodes_internal.hpp"
#include "variation_internal.hpp"

namespace promtact::chaos {

/// The drawn faults of a run.
struct Proposal {
    std::vector<Item> items{};
    SearchStrategy strategy = SearchStrategy::drawn;
    std::string origin{}; // what it owes to earlier runs; empty if its seed alone decides it
    /// Its steps count from when a test has sent this share of its usual requests.
    std::optional<std::uint64_t> test_percent{};
    Variation variation{};
};

/// A fault of this length outlasts maxOutage. Requires: the cluster has that limit
std::uint64_t failover_length_ns(const Cluster& cluster);

class Guide {
  public:
    /// Lifetime: the arguments outlive it.
    Guide(const ScenarioFile& file, const std::vector<Kind>& kinds, const SearchOptions& options);

    Proposal propose(std::uint64_t seed);
    /// Returns how many behaviours were new. `outcomes` has one for each item of the proposal.
    std::uint64_t
    learn(const Proposal& proposal, std::span<const ItemOutcome> outcomes, const Report& report);
    [[nodiscard]] const Observations& seen() const { return seen_; }
    [[nodiscard]] Variations& variations() { return variations_; }
    [[nodiscard]] const PaceMeter& meter() const { return meter_; }
    /// Whether the runs so far have kept each node that may lead away for longer than maxOutage.
    [[nodiscard]] bool has_forced_failovers() const { return unforced_.empty(); }
    /// Says that a run of the checklist has done so for this node.
    void note_forced(NodeId node) { std::erase(unforced_, node); }

  private:
    [[nodiscard]] bool is_neglected(std::size_t group, const Kind& kind) const;
    [[nodiscard]] bool can_hit(const FaultChoice& choice, bool on_event) const;
    [[nodiscard]] bool can_follow(const Episode& episode, const FaultChoice& second) const;
    std::vector<Episode> openings(std::size_t kind, std::size_t room, bool early, Dice& dice) const;
    std::optional<FaultChoice> draw_second(const Episode& episode, bool during, Dice& dice) const;
    void add_seconds(Episode& episode, std::size_t room, Dice& dice) const;
    void add_failover(Episode& episode, Dice& dice) const;
    std::optional<Episode> draw_uniformly(std::size_t room, Dice& dice) const;
    std::optional<Episode> choose(std::size_t kind, std::size_t room, bool early, Dice& dice) const;
    bool append(Proposal& proposal, const Episode& episode, std::uint64_t step, Dice& dice);
    void force_failover(Proposal& proposal, std::uint64_t step, Dice& dice);
    void add_maintenance(Proposal& proposal, Dice& dice) const;

    const ScenarioFile& file_;
    const std::vector<Kind>& kinds_;
    const SearchOptions& options_;
    std::vector<Position> positions_;
    Observations seen_;
    PaceMeter meter_;
    Variations variations_;
    bool uniform_;
    bool persists_;                // the nodes keep their data, so that several may be down at once
    std::vector<NodeId> unforced_; // see has_forced_failovers()
    std::uint64_t proposed_ = 0;
    std::uint64_t value_bytes_ = 0;        // drawn for the run that is being proposed
    bool filled_calmly_ = false;           // a run has written much before its first fault
    std::vector<std::size_t> extra_turns_; // by kind: those that are left; 0 once it has fired
    std::vector<double> turns_{}; // by kind: its episodes for its weight, from a random start
    std::set<std::size_t> tried_moments_{};
    std::map<Effect, std::map<std::size_t, std::size_t>> outages_{}; // episodes, by group
};

} // namespace promtact::chaos
