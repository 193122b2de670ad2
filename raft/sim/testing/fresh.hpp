// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A ghost to be lied to.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "oracles/ghost.hpp"

namespace promtact::raft_sim {

/// A ghost of members who have done nothing.
struct Fresh {
    explicit Fresh(std::uint32_t nodes = 3, bool lease_reads = false)
        : settings{.nodes = nodes, .voters = nodes} {
        settings.raft.lease_reads = lease_reads;
        for (std::uint32_t id = 1; id <= nodes; ++id)
            members.emplace_back(settings, id);
        ghost.emplace(settings, members);
    }
    [[nodiscard]] std::string broken() const {
        return ghost->found() ? ghost->found()->property : "";
    }
    /// The next one is looked for.
    std::string taken() {
        const auto found = ghost->take_found();
        return found ? found->property : "";
    }
    Settings settings;
    std::vector<Member> members{};
    std::optional<Ghost> ghost{};
};

} // namespace promtact::raft_sim
