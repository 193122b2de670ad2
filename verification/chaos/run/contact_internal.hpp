// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sees when the command after -- sends to a node. The runner's probes share the command's host, so
// a packet does not count while its node is probed, or if its connection is older than the command.
#pragma once

#include <mutex>
#include <set>
#include <span>

#include <promtact/chaos/run.hpp>
#include <promtact/workload/client.hpp>

namespace promtact::chaos {

/// Thread-safe after open(). Without that, it sees nothing.
class ContactWatch {
  public:
    /// Errors: denied naming a capability
    Result<void> open(const netns::Fabric& fabric);
    /// Wraps a node's status client, so that its requests do not count.
    /// Lifetime: the watch outlives the result.
    std::unique_ptr<workload::Client>
    without(std::unique_ptr<workload::Client> client, std::uint32_t node);
    /// Call it just before the command starts.
    void begin();
    /// The nodes that the command has contacted since the last call.
    std::set<std::uint32_t> take();

  private:
    class Probe;
    void set_probed(std::uint32_t node, bool probed);
    void drain();
    void see(std::span<const std::uint8_t> packet);

    UniqueFd socket_{};
    std::map<std::uint32_t, std::uint32_t> nodes_{}; // by IPv4 address

    std::mutex mutex_; // guards the rest, and reads of socket_
    bool begun_ = false;
    std::set<std::pair<std::uint32_t, std::uint32_t>> older_{}; // a node, and both ports
    std::set<std::uint32_t> probed_{};
    std::set<std::uint32_t> contacted_{};
};

/// Makes the run vacuous if the command had no contact, or none around any of the plan's faults.
void require_contact(const Plan& plan, Report& report);

} // namespace promtact::chaos
