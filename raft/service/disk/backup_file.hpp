// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The backup format: a header, the bytes of a snapshot, and the SHA-256 of both.
#pragma once

#include <span>
#include <string>

#include <promtact/base/sha256.hpp>
#include <promtact/service/backup.hpp>

#include "disk/host.hpp"
#include "machine/state.hpp"

namespace promtact::service {

/// Turns the pieces of a snapshot into the pieces of a backup file.
class BackupEncoder {
  public:
    BackupEncoder(const wire::ClusterId& cluster, raft::Index index, raft::Term term);
    /// An empty piece ends the file.
    std::string encode(std::span<const std::byte> piece);

  private:
    wire::Bytes header_{}; // until the first piece
    Sha256 checksum_{};
};

struct Backup {
    BackupInfo info{};
    State state{};
};

/// Errors: as verify_backup()
Result<Backup> read_backup(const std::string& file, const Host& host);
Result<Backup> parse_backup(std::span<const std::byte> bytes);

/// What backup_data_directory() does with its copy. Crash recovery changes the directory.
Result<BackupInfo>
recover_and_back_up(const std::string& data_dir, const std::string& file, Host& host);
/// The function of <promtact/service/backup.hpp> on any host.
Result<BackupInfo> restore_backup(const std::string& file, const std::string& data_dir, Host& host);

} // namespace promtact::service
