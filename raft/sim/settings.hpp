// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the members of a run have in common, and what of it a scenario may decide.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <promtact/kv/limits.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/raft/options.hpp>
#include <promtact/sim/operations.hpp>

namespace promtact::raft_sim {

struct Settings {
    std::uint32_t nodes = 3;
    std::uint32_t voters = 0;    // of the first configuration, from 1; 0: all nodes
    std::uint32_t preferred = 0; // as leaders, from 1: the others have priority 1; 0: all alike
    std::uint64_t seed = 1;
    std::uint64_t sync_ticks_max = 2;  // a batch is durable after 0 to so many ticks
    std::uint64_t snapshot_every = 64; // entries; 0: never
    /// Members run the real store on simulated disks instead of a model of one.
    bool wal = false;
    bool disks_fail = false;       // some fault may keep a store from opening
    bool disks_forget = false;     // a crash takes the newest batch although it was called durable
    bool to_the_end = false;       // what is broken is noted, and the run goes on
    std::uint64_t value_bytes = 0; // values of proposeEvery are filled up to so many
    std::uint32_t voters_min = 2;  // that a drawn membership change leaves
    bool timed_commands = false;   // clients' commands carry the tick count of their member
    bool suspect_crashes = false;  // StoreOptions::suspect_every_crash
    /// Members whose stored data the scenario corrupts. They may refuse to start.
    std::set<raft::NodeId> corrupted{};
    // Of the exhaustive search; see README.md.
    std::uint32_t search_damage = 0;
    bool search_promotion = false;
    kv::Limits limits{};
    raft::Options raft{
        .snapshot_chunk_bytes = 256,
        .trailing_entries = 16,
    };
};

/// Names and ranges, for scenarios.
std::vector<sim::SettingRange> setting_ranges();
/// Why no member takes the settings together, if so. Requires: they are in range
std::optional<sim::Objection> refusal(const Scenario& scenario);
/// Requires: the settings of the scenario are in range, and there is no refusal
Settings settings_of(const Scenario& scenario);
/// Whether requests to a disk fail: a crash or a long wait is none of that.
bool fails(const Fault& fault) noexcept;
/// Whether stored data may be wrong afterwards.
bool damages(const Fault& fault) noexcept;
/// What the disk of a member holds at first: one of the first voters knows the cluster, the others
/// join later.
raft::Image first_image(const Settings& settings, raft::NodeId id);

} // namespace promtact::raft_sim
