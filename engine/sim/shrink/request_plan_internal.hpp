// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Lets the shrinker leave out a request without moving the others. A client sends its next request
// when the last one is answered, so otherwise all later ones would move, and a failure that needs
// their timing would be lost.
//
// A case has no list of requests. Instead, the clients skip turns until they draw the wanted ones,
// which Case::skipped_turns and Case::without_commands can record.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include <promtact/sim/run.hpp>

namespace promtact::sim {

/// Its client, id and values are whatever is drawn with it.
struct PlannedRequest {
    Step step{}; // or as soon after it as a client is free
    NodeId node{};
    engine::ClientCommand command = engine::ClientCommand::read;
    std::uint64_t key = 0;
};
using PlannedRequests = std::vector<PlannedRequest>; // in order of step

/// Runs the case. Nothing unless its workload is the register, without sessions.
std::optional<PlannedRequests> requests_of(const Protocol& protocol, const Case& run);

/// Runs the case with these requests in place of its own, and changes it so that it repeats that.
RunReport run_planned(const Protocol& protocol, Case& run, const PlannedRequests& requests);

/// Steers the Clients of this thread during run_planned().
class RequestPlan {
  public:
    /// What the n-th free client would send after skipping so many turns.
    using Draw = std::function<ClientCall(std::size_t n, std::uint64_t skipped)>;

    explicit RequestPlan(const PlannedRequests& requests);
    RequestPlan(const RequestPlan&) = delete;
    RequestPlan& operator=(const RequestPlan&) = delete;
    ~RequestPlan();
    /// nullptr outside run_planned().
    static RequestPlan* current();

    /// Returns the turns to skip in this step. count: Clients::count() before that
    std::uint64_t choose(Step now, std::size_t free, std::uint64_t count, const Draw& draw);
    [[nodiscard]] bool sends(std::uint64_t id) const { return sent_.contains(id); }
    /// count: Clients::count() at the end of the run
    void write_to(Case& run, std::uint64_t count) const;

  private:
    const PlannedRequests& requests_;
    std::size_t next_ = 0;
    std::set<std::uint64_t> sent_{}; // ids
    std::map<std::uint64_t, std::uint64_t> skipped_{};
};

} // namespace promtact::sim
