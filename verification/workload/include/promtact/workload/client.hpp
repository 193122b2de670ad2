// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a workload needs from a client of the system under test.
#pragma once

#include <chrono>
#include <memory>
#include <optional>

#include <promtact/base/result.hpp>
#include <promtact/history/history.hpp>
#include <promtact/workload/call.hpp>

namespace promtact::workload {

/// A client bound to one node and used by one thread. A failed request is an outcome, not an
/// error: an Error means that the client itself is broken, and it ends the run.
class Client {
  public:
    virtual ~Client() = default;

    /// Called before every request, outside its measured time.
    virtual Result<void> prepare() { return {}; }
    /// Sets `outcome`, `error` and the `value` of a read, within a bounded time.
    virtual Result<void> invoke(history::Operation& operation) = 0;
    /// As invoke(), for the other workloads. Sets the outcome, the error and what was read.
    virtual Result<void> call(const Spec& /*spec*/, Call& /*call*/) {
        return Error{Errc::unsupported, 0, "this client has only registers"};
    }
    /// The node's term (0 if it has no such notion) if it claims to be the leader.
    virtual Result<std::optional<std::uint64_t>> leader_term() = 0;
    /// Whether the node itself answered the last leader_term(), and said that it does not lead.
    /// Only then may it refuse requests, so a client that follows the leader returns false.
    [[nodiscard]] virtual bool is_follower() const { return false; }
    /// Whether it stores the `pad` of a call. Requires: prepare() has succeeded
    [[nodiscard]] virtual bool stores_pad() const { return false; }
};

struct ServiceOptions {
    std::vector<std::string> addresses{}; // of nodes 1, 2, ...
    std::uint32_t node = 1;
    std::chrono::nanoseconds timeout{};
    bool stale_reads = false;
};

/// A client of promtactd. Writes follow the leader. Reads always go to the client's own node, so
/// that followers and deposed leaders are asked too.
std::unique_ptr<Client> service_client(const ServiceOptions& options);

} // namespace promtact::workload
