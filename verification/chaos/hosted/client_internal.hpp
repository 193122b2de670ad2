// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The workload's clients for a node program or a Maelstrom program.
#pragma once

#include <array>
#include <atomic>
#include <mutex>

#include <promtact/workload/client.hpp>

#include "hub_internal.hpp"
#include "own_workload_internal.hpp"

namespace promtact::chaos::hosted {

/// `direct`: a request is for its own node, as under the faults, or for the reported leader if that
/// node rejects requests. In the other phases the driver repeats a request until it succeeds, so a
/// client goes on to the next node if its own does not serve clients.
enum class Phase : std::uint8_t { startup, direct, read_back };

/// What the clients of a run share.
struct Routing {
    std::atomic<Phase> phase = Phase::startup;
    /// By node id: it has refused a request in a way that a correct node may do for ever.
    std::array<std::atomic<bool>, nodes_max + 1> declined{};
    std::array<std::atomic<bool>, nodes_max + 1> read_back{}; // it has served a final read
    std::array<std::atomic<bool>, nodes_max + 1> writable{};  // it has acknowledged an update
    std::unique_ptr<OwnWorkload> own{};                       // if set, it makes the requests
    std::atomic<std::uint64_t> origin_ns = 0;            // on the steady clock, when the load began
    std::mutex mutex{};                                  // guards exchanges
    std::vector<history::WorkloadOperation> exchanges{}; // with an eventually consistent program
};

/// Lifetime: the arguments outlive it.
std::unique_ptr<workload::Client>
hub_client(const Plan& plan, Hub& hub, Routing& routing, std::uint32_t node);

} // namespace promtact::chaos::hosted
