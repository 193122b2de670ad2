// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How the strategies draw the faults that they add to a scenario.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <promtact/base/choice.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/strategy.hpp>

namespace promtact::sim {

/// Numbers drawn one after the other for one seed.
class Draws {
  public:
    Draws(std::uint64_t seed, Purpose purpose, std::uint64_t index)
        : stream_(seed, purpose, index) {}
    std::uint64_t between(std::uint64_t low, std::uint64_t high) {
        return stream_.between({next_++}, low, high);
    }
    bool chance(std::uint64_t in, std::uint64_t of) { return between(1, of) <= in; }

  private:
    ChoiceStream stream_;
    std::uint64_t next_ = 0;
};

/// Nodes 1..nodes in a drawn order.
std::vector<NodeId> drawn_order(std::uint32_t nodes, Draws& draws);
/// Faults end in the first four fifths of the run: the rest shows whether it recovers.
std::uint64_t last_of_faults(const Scenario& scenario);
/// A fault of a kind that is drawn by weight; nothing if the cluster cannot have it.
std::optional<Fault> drawn_fault(
    const FaultWeights& weights, const Scenario& scenario, const engine::Abilities& abilities,
    Draws& draws);

/// Whether StrategyKind::mixed adds faults to this seed.
bool adds_mixed_faults(const StrategyOptions& options, std::uint64_t seed);
/// Adds up to `most` of them, as the scenario's seed decides.
void add_mixed_faults(
    Scenario& scenario, const FaultWeights& weights, const engine::Abilities& abilities,
    std::uint32_t most);
/// A restart clears most stalls, and liveness is checked only after the last one. So some seeds
/// leave out the scenario's `own` crashes and restarts from a drawn step on.
void omit_late_restarts(Case& run, std::size_t own);

/// A power cut can keep a part of one write. In some seeds, those of all nodes do so.
void add_torn_writes(Case& run, const FaultWeights& weights);

/// How many of the seed's faults follow the events of its run.
std::uint32_t
pursuing_faults(const StrategyOptions& options, const Protocol& protocol, std::uint64_t seed);
/// plan() without those.
Case plan_by_step(
    const StrategyOptions& options, const Scenario& scenario, const Protocol& protocol,
    std::uint64_t seed);
/// Runs that case, and adds them. Returns the report of the run before probe_the_end(), or nothing
/// if the seed has none. At any time, the case repeats the run so far with another trace hash.
std::optional<RunReport>
pursue(const StrategyOptions& options, const Protocol& protocol, Case& run);
/// Whether the fault only keeps a place in the plan, and never fires.
bool is_reserved(const Fault& fault);

} // namespace promtact::sim
