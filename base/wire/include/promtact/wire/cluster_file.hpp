// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The cluster file that all nodes and clients share. Field reference: docs/service/operations.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/wire/identity.hpp>
#include <promtact/wire/tls.hpp>

namespace promtact::wire {

struct NodeConfig {
    std::uint64_t id = 0;
    std::string peer{};
    std::string client{};
    std::string http{}; // empty: no health checks or metrics
    std::string data_dir{};
    /// Not a founding member: it starts empty and waits for member_add. Such entries may differ
    /// between copies of the file. It may take over the addresses and directory of a founder.
    bool join = false;
    std::string bind{};      // listen on this host instead of the hosts above
    std::string peer_bind{}; // the same for the peer port alone; set by flags, not by a file
    std::string cert{};      // with TLS
    std::string key{};
    friend bool operator==(const NodeConfig&, const NodeConfig&) = default;
};

/// Where load_cluster_file() read a file; empty otherwise. It is no setting, so all compare equal.
struct ClusterFileOrigin {
    std::string path{};
    friend bool operator==(const ClusterFileOrigin&, const ClusterFileOrigin&) { return true; }
};

struct ClusterFile {
    std::string name{};
    std::optional<ClusterId> cluster_id{};
    std::vector<NodeConfig> nodes{};
    std::chrono::nanoseconds tick = std::chrono::milliseconds(50);
    std::uint32_t election_ticks = 10; // timeouts are drawn from [1, 2) times this
    std::chrono::nanoseconds request_timeout = std::chrono::seconds(5);
    std::uint32_t queue_capacity = 1024; // requests in flight on one node
    /// Entries between snapshots. Unset: by size, once the log outgrows the last snapshot.
    std::optional<std::uint64_t> snapshot_entries{};
    std::uint64_t segment_bytes = std::uint64_t{16} << 20; // of a new WAL; 3 are preallocated
    std::uint32_t connections_max = 16'384;
    bool insecure = false;         // allow plain TCP beyond loopback
    std::optional<TlsFiles> tls{}; // the CA, and the certificate and key that clients use
    /// With TLS, the common names of the certificates that may administer, besides the members'.
    std::vector<std::string> admins{};
    /// Founding is over: no node starts from an empty directory except to join, and founders may
    /// leave the file if cluster_id is set.
    bool founded = false;
    /// Limit on the size of the state. Unset: a share of the memory and the disk.
    std::optional<std::uint64_t> quota_bytes{};
    /// After any unclean shutdown, assume that the disk may have lost its last synced writes.
    bool strict_recovery = false;
    /// A server reads `admins` from there again on SIGHUP.
    ClusterFileOrigin origin{};

    /// nullptr if there is no such node.
    [[nodiscard]] const NodeConfig* find(std::uint64_t node) const noexcept;
    /// cluster_id, or else a hash of the name and the founding members.
    [[nodiscard]] ClusterId id() const;
    /// A connection between nodes is replaced after this time without an answer.
    [[nodiscard]] std::chrono::nanoseconds silence_max() const;
    /// The settings on which all nodes must agree, as one line of text.
    [[nodiscard]] std::string shared_settings() const;
    /// Whether another node's shared_settings() fit ours. The founders count only until one of the
    /// two files says `founded`.
    [[nodiscard]] bool agrees_with(std::string_view settings) const;
    friend bool operator==(const ClusterFile&, const ClusterFile&) = default;
};

/// Leaves paths as written. Errors: format, with one "source:line:column: message" per problem
Result<ClusterFile> parse_cluster_file(std::string_view text, std::string_view source);
/// Resolves relative paths against the file's directory. Errors: as above, or those of reading
Result<ClusterFile> load_cluster_file(const std::string& path);
/// The text that parse_cluster_file() reads back.
std::string to_json(const ClusterFile& file);

} // namespace promtact::wire
