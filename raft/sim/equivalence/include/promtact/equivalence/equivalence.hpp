// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One cluster driven by the engine, another of the same by the reference engine, compared at every
// step.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/engine/testing/equivalence.hpp>

namespace promtact::raft_sim {

/// One of the seven campaigns, with the figures of the reference system.
struct Campaign {
    engine::testing::Shape shape{};
    std::uint64_t snapshot_every = 64; // entries
    std::uint64_t changes_every = 0;   // steps between two changes of the members; 0: none
};
std::vector<Campaign> campaigns();

/// What there was to agree on.
struct Agreement {
    std::uint64_t runs = 0;
    std::uint64_t delivered = 0;
    std::uint64_t leaders = 0;
    std::uint64_t committed = 0;    // entries
    std::uint64_t compacted = 0;    // runs in which a log was
    std::uint64_t reconfigured = 0; // runs in which the members changed
};

/// The first difference of a run with `seed` by the engine and one with `other` by the reference,
/// at any step: traces, what is under way, and of every member term, role, vote, commit, applied,
/// base, last entry, configuration, the whole state of its core, the replicated map, and the newest
/// committed entries. Also a property of Raft that is broken. Nothing when there is none; what both
/// agreed on is added to `agreement`.
std::optional<std::string> first_difference(
    const Campaign& campaign, std::uint64_t seed, std::uint64_t other, Agreement& agreement);

/// Runs in which nothing happens agree, too. What of the agreement is so little that it means
/// nothing; empty when it is enough.
std::string vacuous(const Campaign& campaign, const Agreement& agreement);

} // namespace promtact::raft_sim
