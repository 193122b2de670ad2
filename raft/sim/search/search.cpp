// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "search.hpp"

#include <memory>
#include <utility>
#include <vector>

#include <promtact/engine/automaton_explorer.hpp>

#include "search_history.hpp"

namespace promtact::raft_sim {
namespace {

class Search final : public sim::SearchSession {
  public:
    Search(const Scenario& scenario, const engine::ExploreBounds& bounds)
        : explorer_(ids(scenario), nodes(scenario, bounds), history(scenario), bounds) {
        explorer_.goal(
            "a leader is elected", [](const SearchHistory& past) { return past.elected(); });
        explorer_.goal(
            "a command is committed", [](const SearchHistory& past) { return past.committed(); });
        if (!settings_of(scenario).search_promotion) return;
        explorer_.goal(
            "a non-voter is elected", [learner = scenario.nodes](const SearchHistory& past) {
                return learner >= 4 && past.has_led(learner);
            });
    }
    engine::ExploreReport run(const sim::SearchGoOn& go_on) override {
        return explorer_.run(go_on);
    }
    engine::Retrace retrace(std::span<const engine::ExploredAction> path) override {
        return explorer_.retrace(path);
    }

  private:
    /// With one configuration and intact logs, the most up-to-date member can always win.
    static SearchHistory history(const Scenario& scenario) {
        const Settings settings = settings_of(scenario);
        return SearchHistory(settings.search_promotion || settings.search_damage != 0);
    }
    static std::vector<NodeId> ids(const Scenario& scenario) {
        std::vector<NodeId> ids;
        for (std::uint32_t id = 1; id <= scenario.nodes; ++id)
            ids.emplace_back(id);
        return ids;
    }
    static std::vector<SearchNode>
    nodes(const Scenario& scenario, const engine::ExploreBounds& bounds) {
        const Settings settings = settings_of(scenario);
        std::vector<SearchNode> nodes;
        nodes.reserve(scenario.nodes);
        for (std::uint32_t id = 1; id <= scenario.nodes; ++id) {
            nodes.emplace_back(
                settings, id, SearchLimits{bounds.terms, bounds.log, settings.search_damage});
        }
        return nodes;
    }

    engine::AutomatonExplorer<SearchNode, SearchHistory> explorer_;
};

} // namespace

sim::Searching searching() {
    return {
        .lacks = {},
        .bounds = {"states", "depth", "crashes", "ticks", "terms", "log"},
        .defaults = {.commands = 0, .terms = 2, .log = 1},
        .nodes_max = engine::automata_max,
        .start = [](const Scenario& scenario, const engine::ExploreBounds& bounds) {
            return std::make_unique<Search>(scenario, bounds);
        }};
}

} // namespace promtact::raft_sim
