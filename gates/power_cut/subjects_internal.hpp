// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the gate cuts the power under.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include <promtact/cluster/local_cluster.hpp>

#include "power_cut/rig_internal.hpp"

namespace promtact::gates::power_cut {

/// Appends, truncation, rotation and release on wal::Log, with each of its engines in turn.
Result<void> cut_log(Rig& rig, std::uint64_t cuts, bool omit_syncs);
/// The same with records that threads copy at once, and large groups from callbacks.
Result<void> cut_large_groups(Rig& rig, std::uint64_t cuts);
/// Term, vote, entries and incarnation in raft_store::WalStore, on io_uring and pwrite in turn.
Result<void> cut_store(Rig& rig, std::uint64_t cuts);
/// Commits to wal::SnapshotStore.
Result<void> cut_snapshots(Rig& rig, std::uint64_t cuts);
/// Three servers on a disk each, under audited writes, on io_uring and pwrite in turn.
/// `ignore_flushes` makes the disks lie once the cluster is up, to test the audit.
Result<void> cut_service(Rig& rig, std::uint64_t cuts, bool ignore_flushes = false);

/// Replaces `directory` with the files of a cluster whose nodes keep their data in `data`.
Result<void> write_cluster(
    const std::filesystem::path& directory, const std::vector<std::filesystem::path>& data);
/// Opens that cluster; `io` is the value of `promtact serve -io`.
Result<cluster::LocalCluster>
open_cluster(const std::filesystem::path& directory, const std::string& io = "auto");

/// Atomic files, certificates, gate results and a log of format 3.
std::vector<Operation> file_operations();

/// A node's first start, backups and restores.
class NodeOperations {
  public:
    explicit NodeOperations(std::filesystem::path scratch) : scratch_(std::move(scratch)) {}
    /// Lifetime: this object outlives the operations.
    std::vector<Operation> all();

  private:
    Result<void> start_source();
    Result<void> prepare_node(const std::filesystem::path& directory);
    Result<void> write_to_node();
    Result<void> check_node(bool written, bool restored);
    Result<void> restore(const std::filesystem::path& directory);

    std::filesystem::path scratch_;
    std::optional<cluster::LocalCluster> source_{}; // of backups; its power is never cut
};

} // namespace promtact::gates::power_cut
