// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <memory>
#include <utility>

#include <promtact/raft_sim/protocol.hpp>
#include <promtact/sim/protocol.hpp>

#include "cluster.hpp"
#include "nemesis.hpp"
#include "operator.hpp"
#include "oracles/bounds.hpp"
#include "oracles/ghost_internal.hpp"
#include "oracles/goals.hpp"
#include "search/search.hpp"

namespace promtact::raft_sim {
namespace {

using Parts = sim::Parts<Cluster>;
using Engine = Parts::Engine;

/// One property a sentence of the ghost: what is made small is told by its name.
class Safety final : public engine::Invariant {
  public:
    explicit Safety(const Ghost& ghost) : ghost_(ghost) {}
    [[nodiscard]] std::string_view name() const override {
        return ghost_.found() ? std::string_view(ghost_.found()->property) : "raft is safe";
    }
    std::optional<engine::Broken> check() override {
        if (!ghost_.found()) return std::nullopt;
        return ghost_.found()->broken;
    }

  private:
    const Ghost& ghost_;
};

constexpr std::string_view convergence = "everybody gets to what was committed";
constexpr std::string_view service = "commands are carried out again";

class Run final : public Companion {
  public:
    Run(Engine& engine, Cluster& cluster)
        : engine_(engine), cluster_(cluster), goals_(engine.goals()), recovery_(engine, cluster),
          operator_(
              cluster, engine.config().seed, [&engine](NodeId id) { return engine.runs(id); }) {
        if (!Bounds::is_timely(cluster.settings(), engine.config())) return;
        owe(
            {.name = std::string(convergence),
             .within = Bounds::within(cluster.settings(), engine.config()),
             .holds = [this] { return recovery_.converged(); },
             .expected = [this] { return recovery_.is_expected(); },
             .explain =
                 [this] { return "up to entry " + std::to_string(cluster_.ghost().committed()); }});
        if (!recovery_.healed()) return;
        owe(
            {.name = std::string(service),
             .within = Bounds::within(cluster.settings(), engine.config()),
             .holds = [this] { return recovery_.served(); },
             .expected = [this] { return recovery_.is_expected(); },
             .from = recovery_.healed()->from});
    }
    void after_step() override {
        goals_.look(engine_.goals(), cluster_);
        recovery_.step();
    }
    sim::Tried operate(const Operation& operation, std::uint64_t times) override {
        const sim::Tried tried = operator_.carry_out(operation, times);
        if (tried != sim::Tried::not_now) cluster_.operated();
        return tried;
    }

  private:
    /// Where the run is to go on, a bound that is not kept is noted and looked at no longer.
    void owe(engine::Eventually bound) {
        bound.optional = true;     // many scenarios are short, or leave no quorum
        bound.any_workload = true; // Recovery sends its own commands
        if (cluster_.settings().to_the_end) {
            const Step from =
                bound.from.value_or(engine::healed_at(engine_.config()).value_or(end_of_run));
            bound.holds = [this, bound, from] {
                if (bound.holds()) return true;
                if (engine_.now() - from < bound.within) return false;
                if (bound.expected && !bound.expected()) return false;
                cluster_.ghost().note(bound.name);
                return true;
            };
        }
        engine_.expect(std::move(bound));
    }

    Engine& engine_;
    Cluster& cluster_;
    GoalWatch goals_;
    Recovery recovery_;
    Operator operator_;
};

void prepare(Engine& engine, Cluster& cluster) {
    engine.watch(std::make_unique<Safety>(cluster.ghost()));
    engine.watch(std::make_unique<Bounds>(engine, cluster));
    cluster.accompany(std::make_unique<Run>(engine, cluster));
}

/// Tells at the end of a run what was noted during it.
void tell_noted(Engine& engine, Cluster& cluster, const sim::HistoryReport& history) {
    if (history.verdict == sim::HistoryReport::Verdict::broken)
        cluster.ghost().note(sim::history_property);
    std::string all = joined(cluster.ghost().noted());
    if (!all.empty()) engine.violate(std::move(all), {.text = "noted until the end", .key = "all"});
}

Parts parts_of(bool disks_forget, bool to_the_end) {
    Parts parts;
    parts.make = [disks_forget, to_the_end](const Scenario& scenario) {
        Settings settings = settings_of(scenario);
        settings.disks_forget = disks_forget;
        settings.to_the_end = to_the_end;
        return std::make_unique<Cluster>(settings);
    };
    if (to_the_end) parts.judge = tell_noted;
    parts.prepare = prepare;
    parts.propose = [](Engine& engine, Cluster& cluster, std::uint64_t number) {
        cluster.propose(number, [&engine](NodeId id) { return engine.runs(id); });
    };
    parts.sessions = true;
    parts.settings = setting_ranges();
    parts.refuse = refusal;
    parts.store = [](const Scenario& scenario) -> std::string {
        return settings_of(scenario).wal ? "wal" : "model";
    };
    parts.words = operator_words();
    parts.operate = [](Engine&, Cluster& cluster, const Operation& operation, std::uint64_t times) {
        return cluster.companion().operate(operation, times);
    };
    parts.leader_term = [](const Cluster& cluster, NodeId id) -> std::optional<std::uint64_t> {
        const raft::Core& core = cluster.at(id).core();
        if (core.role() != raft::Role::leader) return std::nullopt;
        return core.term();
    };
    parts.requests = [](const Cluster& cluster) { return cluster.requests(); };
    parts.after_step = [](Engine&, Cluster& cluster) { cluster.companion().after_step(); };
    return parts;
}

/// Without the probes of Recovery: they begin when faults end, and more faults are to follow.
void rehearse(const sim::Case& run, const RehearsalWatch& watch) {
    bool more = true;
    Parts parts = parts_of(false, false);
    parts.after_step = [&](Engine& engine, Cluster& cluster) { more = watch(engine, cluster); };
    const auto session = sim::protocol<Cluster>("raft", std::move(parts)).start(run);
    while (more && session->step())
        continue;
}

sim::Protocol made_of(Parts parts) {
    sim::Protocol protocol = sim::protocol<Cluster>("raft", std::move(parts));
    protocol.search = searching();
    protocol.nemesis = [](sim::Case& run, std::uint64_t most) {
        add_incidents(run, most, rehearse);
    };
    return protocol;
}

} // namespace

std::vector<std::string_view> properties() {
    std::vector<std::string_view> all{convergence, service, sim::history_property};
    all.insert(all.end(), Ghost::properties().begin(), Ghost::properties().end());
    all.insert(all.end(), Bounds::properties().begin(), Bounds::properties().end());
    std::sort(all.begin(), all.end());
    return all;
}

sim::Protocol protocol(bool disks_forget) {
    return made_of(parts_of(disks_forget, false));
}

sim::Protocol protocol_to_the_end() {
    return made_of(parts_of(false, true));
}

} // namespace promtact::raft_sim
