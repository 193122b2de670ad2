// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Backup files: one replica's state with a SHA-256 checksum. A running node streams one in answer
// to wire::Op::backup. Byte layout: raft/service/README.md.
#pragma once

#include <cstdint>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/wire/identity.hpp>

namespace promtact::service {

struct BackupInfo {
    wire::ClusterId cluster{}; // where it was taken
    std::uint64_t index = 0;
    std::uint64_t term = 0;
    std::uint64_t keys = 0;
    std::uint64_t bytes = 0; // of the file
    /// As wire::NodeStatus::digest at `index`. Empty if the file holds commands that only the
    /// application can execute, as the backup of a stopped node does.
    std::string digest{};
    std::string sha256{}; // of the file without its last 32 bytes
    /// Only from backup_data_directory(): the log's tail was damaged, so writes may be missing.
    bool possible_loss = false;
    std::string machine{}; // as wire::NodeStatus::machine
};

/// Checks the checksum and loads the whole state into memory. None of these functions runs an
/// application's state machine, so they work with the data of any program.
/// Errors: format (not a backup, or a newer version); corrupt; those of reading
Result<BackupInfo> verify_backup(const std::string& file);

/// Backs up a stopped node. Includes every entry of its log, because the stored commit index lags
/// behind acknowledged writes. It only reads `data_dir`, and needs room for a copy of it beside
/// `file`. Errors: busy (the node runs); exists (`file`); not_found; corrupt
Result<BackupInfo> backup_data_directory(const std::string& data_dir, const std::string& file);

/// Verifies `file` and prepares a missing or empty data directory from it. Do this for every
/// founding member of the new cluster, whose ids, size and addresses are free. Restored nodes
/// refuse every node that was not restored from the same backup, even under the old cluster file.
/// Errors: as verify_backup(); refused (the directory is not empty)
Result<BackupInfo> restore_backup(const std::string& file, const std::string& data_dir);

} // namespace promtact::service
