// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks promises against the disks at the moment they are made, instead of waiting for the crash
// that would expose them.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include <promtact/raft/recovered.hpp>

#include "sim/machine.hpp"

namespace promtact::service_sim {

/// What a server would recover from the paths in its cluster file if the power failed now and no
/// unsynced write survived. Empty if it would refuse the files. Reading changes nothing.
class DurableLog {
  public:
    /// Requires: the machine has a unit
    explicit DurableLog(Machine& machine);

    [[nodiscard]] raft::LogPosition end() const;
    /// Whether the snapshot covers the index, or the entry there has the request's key and value.
    [[nodiscard]] bool holds(raft::Index index, const wire::Request& write) const;
    /// Those that may have committed the index.
    [[nodiscard]] std::vector<raft::Configuration> configurations_from(raft::Index index) const;

  private:
    raft::SnapshotMeta snapshot_{};
    std::vector<raft::Entries> entries_{};
};

/// Call it before the run damages the machine's files.
void excuse_durable_entries(Machine& machine);

/// A quorum of members, on their own machines, must be able to recover the write.
void check_acknowledgement(
    const World& world, std::deque<Machine>& machines, NodeId server, raft::Index index,
    const wire::Request& write);

/// Founds a cluster from the backup on a machine outside the run. Violates the property unless its
/// state has this digest.
void check_restore(
    const World& world, std::string_view property, const std::string& backup,
    const std::string& digest);

} // namespace promtact::service_sim
