// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What must hold of Raft in a search, with what of the past is needed to judge it. Names S1 to S11
// are those of raft/sim/README.md.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include <promtact/engine/automaton.hpp>

#include "search_node.hpp"

namespace promtact::raft_sim {

class SearchHistory {
  public:
    using Nodes = std::span<const SearchNode* const>;

    SearchHistory() = default;
    explicit SearchHistory(bool checks_elections) : checks_elections_(checks_elections) {}

    /// The first property that the change breaks.
    std::optional<engine::Finding> look(Nodes nodes, std::size_t changed, const SearchNode& before);
    [[nodiscard]] Digest128 fingerprint() const;

    [[nodiscard]] bool elected() const noexcept { return !leaders_.empty(); }
    [[nodiscard]] bool has_led(raft::NodeId member) const noexcept {
        return std::ranges::any_of(
            leaders_, [member](const auto& one) { return one.second == member; });
    }
    /// Beyond the no-op of the first leader.
    [[nodiscard]] bool committed() const noexcept { return committed_.size() > 1; }

  private:
    struct Committed {
        raft::Term term = 0;
        Digest128 content{};
        friend bool operator==(const Committed&, const Committed&) = default;
    };
    std::optional<engine::Finding> look_at_member(const SearchNode& now, const SearchNode& before);
    std::optional<engine::Finding> look_at_leader(const raft::Core& core);
    std::optional<engine::Finding> look_at_commit(Nodes nodes, const SearchNode& now);
    std::optional<engine::Finding> look_at_quorum(Nodes nodes, const raft::Core& core);

    bool checks_elections_ = false;
    std::map<raft::Term, raft::NodeId> leaders_{}; // ever
    std::vector<Committed> committed_{};           // by anybody, from index 1
};

} // namespace promtact::raft_sim
