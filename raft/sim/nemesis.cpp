// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "nemesis.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <promtact/base/choice.hpp>

namespace promtact::raft_sim {
namespace {

/// An event is a change in one of these numbers. Bit n of a set of triggers selects the n-th.
using Markers = std::array<std::uint64_t, 6>;
Markers markers_of(const raft::Core& core) {
    const raft::Counters& counters = core.counters();
    return {
        counters.leaderships,
        counters.changes,
        core.vote() == raft::no_node ? 0 : core.term(),
        core.role() == raft::Role::leader ? core.commit() : 0,
        counters.compactions + counters.snapshots_installed,
        core.options().incarnation};
}

enum class Incident : std::uint8_t { partition, crash, permanent_loss, power_cut, corruption };
constexpr std::uint64_t incident_kinds = 5;

struct Moment {
    Step at{};
    NodeId node{};
    std::vector<Step> voted_at{}; // by member: its last change of term, vote or incarnation
};

/// Operations may change the configuration; votersMin says how small it gets.
std::size_t fewest_voters(const Scenario& scenario, const Settings& settings) {
    return scenario.operations.empty() ? settings.voters
                                       : std::min(settings.voters, settings.voters_min);
}

class Nemesis {
  public:
    Nemesis(sim::Case& run, const Rehearse& rehearse)
        : run_(run), rehearse_(rehearse), settings_(settings_of(run.scenario)),
          choices_(run.scenario.seed, user_purpose(16), 0),
          minority_((fewest_voters(run.scenario, settings_) - 1) / 2) {}

    /// Swarm testing: each seed uses its own subset of triggers and of incidents.
    void add(std::uint64_t most) {
        const std::uint64_t triggers = draw(1, (1U << Markers().size()) - 1);
        const std::uint64_t kinds = draw(1, (1U << incident_kinds) - 1);
        Step from(draw(2, 2 + run_.scenario.steps / 8));
        for (std::uint64_t left = draw(1, most); left > 0; --left) {
            std::optional<Moment> moment = next_event(from, triggers);
            if (!moment) return;
            if (one_in(4))
                moment->node = NodeId(static_cast<std::uint32_t>(draw(1, settings_.nodes)));
            std::uint64_t kind = draw(0, incident_kinds - 1);
            while ((kinds >> kind & 1) == 0)
                kind = draw(0, incident_kinds - 1);
            inject(static_cast<Incident>(kind), *moment);
            from = moment->at + (one_in(4) ? duration() : 1);
        }
    }

  private:
    std::uint64_t draw(std::uint64_t low, std::uint64_t high) {
        return choices_.between({draws_++}, low, high);
    }
    bool one_in(std::uint64_t n) { return draw(1, n) == 1; }
    /// Shorter than an election timeout, or long enough for several elections.
    std::uint64_t duration() {
        return draw(1, std::uint64_t{settings_.raft.election_ticks} * (one_in(3) ? 1 : 12));
    }
    /// All other nodes, or a random subset of them.
    std::vector<NodeId> others(NodeId node) {
        const bool all = one_in(2);
        std::vector<NodeId> nodes;
        for (std::uint32_t id = 1; id <= settings_.nodes; ++id)
            if (NodeId(id) != node && (all || one_in(2))) nodes.emplace_back(id);
        return nodes;
    }
    /// Adds the node unless the set would be more than a minority of the smallest configuration.
    bool admit(std::set<raft::NodeId>& nodes, NodeId node) const {
        if (nodes.size() < minority_) nodes.insert(node.value());
        return nodes.contains(node.value());
    }
    void fault(FaultKind kind, std::vector<NodeId> nodes, Step start, Step end) {
        run_.scenario.faults.push_back(
            {.kind = kind,
             .start = start,
             .end = end,
             .a = std::move(nodes),
             .params = default_params(kind)});
    }
    void disk_fault(NodeId node, DiskParams params, Step start, Step end) {
        fault(FaultKind::disk, {node}, start, end);
        run_.scenario.faults.back().params = params;
    }
    void operate(const char* word, NodeId node, Step at) {
        run_.scenario.operations.push_back({.word = word, .nodes = {node}, .start = at});
    }

    std::optional<Moment> next_event(Step from, std::uint64_t triggers) {
        std::optional<Moment> found;
        std::vector<Markers> markers(settings_.nodes);
        std::vector<std::array<std::uint64_t, 3>> votes(settings_.nodes);
        std::vector<Step> voted_at(settings_.nodes);
        rehearse_(run_, [&](const engine::Engine<Cluster>& engine, const Cluster& cluster) {
            for (const NodeId node : cluster.nodes()) {
                const std::size_t n = node.value() - 1;
                const raft::Core& core = cluster.at(node).core();
                const raft::HardState& hard = cluster.at(node).disk().hard;
                const std::array<std::uint64_t, 3> vote{
                    core.term(), core.vote(), core.options().incarnation};
                const bool settled =
                    engine.up(node) && hard.term == core.term() && hard.vote == core.vote();
                if (std::exchange(votes[n], vote) != vote || !settled) voted_at[n] = engine.now();
                if (!engine.up(node)) continue;
                const Markers before = std::exchange(markers[n], markers_of(core));
                for (std::size_t i = 0; i < before.size() && engine.now() >= from; ++i) {
                    if ((triggers >> i & 1) != 0 && markers[n][i] > before[i])
                        found = Moment{.at = engine.now(), .node = node};
                }
            }
            return !found && engine.now().value() < run_.scenario.steps / 4;
        });
        if (found) found->voted_at = std::move(voted_at);
        return found;
    }

    void inject(Incident incident, const Moment& moment) {
        const NodeId node = moment.node;
        if (incident == Incident::corruption && admit(settings_.corrupted, node))
            return corrupt(moment);
        // A node often fails in the middle of a broadcast: its last messages reach only some.
        const Step start = moment.at + draw(1, settings_.raft.election_ticks / 2);
        for (const NodeId to : one_in(4) ? std::vector<NodeId>{} : others(node)) {
            fault(FaultKind::link, {node}, moment.at, start);
            run_.scenario.faults.back().b = {to};
        }
        if (incident == Incident::partition)
            return fault(FaultKind::isolate, {node}, start, start + duration());
        if (incident == Incident::permanent_loss && admit(lost_, node))
            return fault(FaultKind::crash, {node}, start, end_of_run);
        if (incident != Incident::power_cut)
            return fault(FaultKind::crash, {node}, start, start + duration());
        cut_power(node, start);
        for (const NodeId other : others(node))
            cut_power(other, start);
    }

    /// Writes in flight tear, and power may fail again while the store recovers.
    void cut_power(NodeId node, Step at) {
        const Step back = at + duration();
        if (settings_.wal) {
            disk_fault(node, {DiskFault::torn, Ppm(Ppm::one)}, at, back + 1);
            if (one_in(2)) operate("interrupt", node, at);
        } else if (!one_in(4)) {
            operate("tear", node, at);
        }
        fault(FaultKind::crash, {node}, at, back);
    }

    void corrupt(const Moment& moment) {
        const NodeId node = moment.node;
        const Step at = moment.at + 1;
        // A disk that silently drops both copies of a vote is outside the fault model.
        const Step settled = moment.voted_at[node.value() - 1] + 1;
        if (settings_.wal && settings_.suspect_crashes && settled < at && !one_in(3)) {
            const DiskFault kind = one_in(2) ? DiskFault::lost : DiskFault::misdirected;
            const Step start(at.value() - std::min(at - settled, draw(1, 8)));
            disk_fault(node, {kind, Ppm(Ppm::one / 2)}, start, at);
        } else if (settings_.wal && one_in(4)) {
            disk_fault(node, {DiskFault::bitrot, Ppm(3000)}, at, at + 1);
        } else {
            operate("corrupt", node, at);
        }
        cut_power(node, at);
        if (!one_in(3)) return;
        for (const NodeId other : others(node))
            cut_power(other, at);
    }

    sim::Case& run_;
    const Rehearse& rehearse_;
    Settings settings_;
    ChoiceStream choices_;
    std::size_t minority_;
    std::uint64_t draws_ = 0;
    std::set<raft::NodeId> lost_{};
};

} // namespace

void add_incidents(sim::Case& run, std::uint64_t most, const Rehearse& rehearse) {
    Nemesis(run, rehearse).add(most);
}

} // namespace promtact::raft_sim
