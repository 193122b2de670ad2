// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a deployed node knows before it starts: its cluster file and its data directory.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/cluster_file.hpp>

namespace promtact::sim::serving {

/// The nodes of the result are 1 to N in order, and `id` is one of them.
/// Errors: those of wire::load_cluster_file(); format, for what only the Raft service has;
/// invalid_argument
Result<wire::ClusterFile> load_cluster(const std::string& path, std::uint32_t id);

/// The node that gave a request this id, if it is one of NodeDirectory::next_request_id().
std::uint32_t origin_of(std::uint64_t request);

/// A locked data directory: node.json says whose it is, and files/ holds the node's own files.
class NodeDirectory {
  public:
    /// Errors: refused, unless the directory is missing or empty; busy; by errno
    static Result<void>
    create(const wire::ClusterFile& cluster, std::uint32_t id, const std::string& protocol);
    /// Errors: refused, unless create() has made it for this node; busy; corrupt; by errno
    static Result<NodeDirectory>
    open(const wire::ClusterFile& cluster, std::uint32_t id, const std::string& protocol);

    [[nodiscard]] std::filesystem::path files() const { return path_ / "files"; }
    /// No node of the cluster has used it before, in any incarnation. Errors: by errno
    Result<std::uint64_t> next_request_id();

  private:
    NodeDirectory(const wire::ClusterFile& cluster, std::uint32_t id, const std::string& protocol);
    [[nodiscard]] Result<void> save(std::uint64_t reserved) const;
    Result<void> load();

    std::filesystem::path path_;
    std::uint32_t id_;
    std::string owner_; // all that must never change, as text
    UniqueFd lock_{};
    std::uint64_t next_ = 0;     // the serial number of the next request
    std::uint64_t reserved_ = 0; // as in node.json: no earlier incarnation has reached it
};

} // namespace promtact::sim::serving
