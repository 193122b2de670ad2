// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Chooses the faults of each run from what earlier runs have shown.
#pragma once

#include <deque>
#include <map>
#include <set>

#include <promtact/chaos_search/search.hpp>

#include "random_names_internal.hpp"
#include "targets_internal.hpp"

namespace promtact::chaos {

/// The drawn faults of a run.
struct Proposal {
    std::vector<DrawnFault> faults{};
    SearchStrategy strategy = SearchStrategy::drawn;
    std::string origin{}; // what it owes to earlier runs; empty if its seed alone decides it
    std::vector<std::size_t> tallied{}; // the faults that had their turn
    std::string target{};               // the behaviour or the action that it aims at
    std::size_t aimed = 0;              // the fault that does so
    bool at_startup = false;            // every start of a node shows the target
};

class Guide {
  public:
    /// Lifetime: `file` and `kinds` outlive it.
    Guide(
        const ScenarioFile& file, const std::vector<KindWeight>& kinds,
        const SearchOptions& options);

    /// The opening runs, which try every kind, are a function of their seeds.
    Proposal propose(std::uint64_t seed);
    /// Whether a search of so many runs may still get one that is aimed at an event.
    [[nodiscard]] bool may_aim_within(std::uint64_t runs) const;
    /// Returns how many behaviours were new. `run` is the number by which origins name it.
    /// `outcomes` has one for each fault of the proposal.
    std::uint64_t learn(
        std::uint64_t run, const Proposal& proposal, std::span<const ItemOutcome> outcomes,
        const Report& report);

  private:
    std::vector<SeenEvent> without_random_names(std::uint64_t run, const Report& report);
    /// What a run has shown: shapes of log lines and file operations, pairs of file operations that
    /// followed each other on a node, and the kinds of change that its power cuts made.
    [[nodiscard]] std::set<std::string>
    behaviours_of(const std::vector<SeenEvent>& events, const Report& report) const;
    void time_steps(const Report& report);
    bool take(Proposal& proposal, const Turn& turn, std::uint64_t seed);
    void add_maintenance(Proposal& proposal, Dice& dice, std::uint64_t seed) const;
    Proposal open(std::uint64_t seed);
    Proposal least_tried(Dice& dice, std::uint64_t seed);
    std::optional<Proposal> with_feedback(Dice& dice, std::uint64_t seed);
    std::optional<Proposal> aim(Dice& dice);
    std::optional<Proposal> aim_into_action(Dice& dice, std::uint64_t seed);
    std::optional<Proposal> calm(Dice& dice);
    [[nodiscard]] bool starved() const;

    const ScenarioFile& file_;
    const std::vector<KindWeight>& kinds_;
    std::uint32_t count_;
    bool feedback_;
    std::vector<Turn> opening_{};  // empty if the user has given weights
    std::deque<Turn> postponed_{}; // of those, the ones that did not fit into their run
    Tally tally_;
    Targets targets_;
    std::uint64_t proposed_ = 0;
    std::uint64_t runs_ = 0;
    bool tried_calm_ = false;
    std::uint64_t calm_runs_ = 0;
    std::uint64_t calm_operations_ = 0;  // that they completed
    std::uint64_t other_operations_ = 0; // that the other runs completed
    std::set<std::string> behaviours_{};
    /// By kind of action: the shortest time that each of its steps has taken.
    std::map<std::string, std::vector<std::uint64_t>> steps_ns_{};
    RandomNames names_{};
};

} // namespace promtact::chaos
