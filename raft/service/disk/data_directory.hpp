// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member's data directory: its lock, its identity file and its first initialisation.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include <promtact/base/unique_fd.hpp>
#include <promtact/service/server.hpp>

#include "disk/disk.hpp"

namespace promtact::service {

/// The content of member.json. The fields are explained at wire::Hello.
struct Identity {
    wire::ClusterId cluster{};
    std::uint64_t member = 0;
    std::uint64_t origin = 0;
    std::map<std::uint64_t, std::uint64_t> instances{}; // by member
    std::string refusal{};         // if set, why this directory must never serve
    std::uint64_t diverged_at = 0; // if set, the state differed from the others' at this index
    std::string machine{key_value_type};
    friend bool operator==(const Identity&, const Identity&) = default;
};

/// The error for a founder without data whose cluster file says "founded".
Error founding_is_over(const wire::NodeConfig& node);

/// The first configuration: every node of the file that does not join.
raft::Configuration founders_of(const wire::ClusterFile& cluster);

class DataDirectory {
  public:
    /// Locks the directory. With `create`, it creates a missing one first. Errors: busy; by errno
    static Result<DataDirectory>
    lock(const std::string& path, Host& host = system_host(), bool create = false);
    static Result<DataDirectory> create(const std::string& path, Host& host = system_host()) {
        return lock(path, host, true);
    }

    /// Initialises an empty or restored directory, or checks that it belongs to this member.
    /// Errors: refused; those of the store
    Result<void> adopt(const ServerOptions& options);
    Result<void> load_identity();
    /// Durable: yes
    Result<void> save_identity(const Identity& identity);
    /// Writes member.json again if it was deleted or changed. Requires: adopt()
    Result<void> repair_identity();
    /// Whether member.json at the path is now ours or a copy of it. Requires: adopt()
    [[nodiscard]] bool holds_this_member() const;
    /// Requires: adopt() or load_identity()
    Result<std::unique_ptr<Disk>> open_disk(IoMode mode, raft_store::StoreOptions store = {}) const;

    /// Errors: refused, naming a file that is there
    Result<void> require_empty(bool allow_restore = false) const;
    /// Removes the incomplete copies that an interrupted restore_backup() left.
    Result<void> remove_partial_restores() const;
    /// Where restore_backup() leaves the backup for the first start.
    [[nodiscard]] std::string restore_path() const;
    [[nodiscard]] const std::string& path() const noexcept { return path_; }
    [[nodiscard]] Host& host() const noexcept { return *host_; }
    [[nodiscard]] const Identity& identity() const noexcept { return identity_; }

  private:
    Result<void> initialise(const ServerOptions& options);
    [[nodiscard]] Error refusal(const std::string& why) const {
        return {Errc::refused, 0, "data directory " + path_ + " " + why};
    }

    Host* host_ = &system_host();
    std::string path_{};
    UniqueFd lock_{};
    Identity identity_{};
    std::string identity_text_{}; // as last read or written
};

} // namespace promtact::service
