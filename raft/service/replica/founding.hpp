// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps a founder with an empty directory from starting a second cluster. It cannot tell a first
// start from a lost disk, but every node that met it can, so it asks them before it takes part in
// an election. Used by the replica's thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include <promtact/wire/cluster_file.hpp>

#include "disk/data_directory.hpp"
#include "replica/node.hpp"

namespace promtact::service {

class Founding {
  public:
    /// `empty`: the member has never seen a term. Errors: refused, if the file forbids founding
    Result<void> begin(const wire::ClusterFile& cluster, const Identity& identity, bool empty);
    /// The node sent a hello that does not contradict our identity.
    void answered(std::uint64_t node) { unanswered_.erase(node); }
    /// Ends the wait once nobody is left to wait for, or a leader has raised our term.
    void tick(const wire::ClusterFile& cluster, const Network& network, bool empty);
    /// Ends the wait now. Requires: waiting()
    void go_on();

    /// While true, the member must neither campaign nor vote.
    [[nodiscard]] bool waiting() const noexcept { return !reason_.empty(); }
    /// Names the nodes that it waits for. Empty unless waiting().
    [[nodiscard]] std::string_view reason() const noexcept { return reason_; }
    /// Peer addresses to dial, members or not. A node that missed the wait is still asked later.
    [[nodiscard]] const std::map<std::uint64_t, std::string>& unanswered() const noexcept {
        return unanswered_;
    }

  private:
    [[nodiscard]] std::string unanswered_ids() const;

    std::map<std::uint64_t, std::string> unanswered_{};
    std::string reason_{};
    std::uint64_t ticks_ = 0;
    std::uint64_t ticks_min_ = 0;
};

} // namespace promtact::service
