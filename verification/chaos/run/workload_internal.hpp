// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How a run loads its cluster and reads it back.
#pragma once

#include <functional>
#include <memory>

#include "contact_internal.hpp"
#include "faults/nemesis_internal.hpp"

namespace promtact::chaos {

/// What the parts of a live run share. Lifetime: all of it outlives them.
struct RunContext {
    const Plan& plan;
    const RunOptions& options;
    const netns::Fabric& fabric;
    Nodes& nodes;
    workload::Driver& driver;
    Nemesis& nemesis;
    Observed& report;
};

/// Describes what is still missing, or returns an empty string.
using Pending = std::function<Result<std::string>()>;
/// Waits until nothing is pending. Returns false after it has added the reason to the report.
using Await = std::function<bool(const Pending&)>;

/// Clients that talk to servers. Hosted programs override what differs for them. The run's thread
/// calls the functions in this order.
class RunWorkload {
  public:
    static std::unique_ptr<RunWorkload> create(const RunContext& run);
    explicit RunWorkload(const RunContext& run) : run_(run) {}
    RunWorkload(const RunWorkload&) = delete;
    RunWorkload& operator=(const RunWorkload&) = delete;
    virtual ~RunWorkload() = default;

    /// Requires: the thread is in the clients' network namespace
    Result<void> add_clients(ContactWatch& contact);
    /// Whether the load must wait for a leader.
    [[nodiscard]] virtual bool needs_leader() const { return run_.plan.cluster.status; }
    /// Returns whether the run can go on, as `healthy` does.
    bool try_fresh_keys(const std::function<bool()>& healthy);
    /// Likewise.
    bool try_padding(const std::function<bool()>& healthy);
    virtual void begin() { run_.driver.begin(); }

    /// In each turn: pace() before the faults advance, and offer() after them.
    virtual void pace(std::uint64_t /*now_ns*/) {}
    virtual void offer(std::uint64_t /*now_ns*/, Step /*step*/, std::uint32_t /*leader*/) {}
    /// Adds those seen so far, in any phase.
    virtual void note_violations(std::uint64_t now_ns);
    /// Ends the load. Requires: every node is ready
    virtual void read_back(const Await& await);

    /// Errors: the workload does not fit the nodes, so that the run has no verdict
    [[nodiscard]] virtual Result<void> fit() const { return {}; }
    [[nodiscard]] virtual bool has_history() const { return run_.options.command.empty(); }
    /// Marks the nodes that need not have served a request.
    virtual void excuse_nodes(Coverage& coverage) const;
    /// Adds what the history does not show.
    virtual void conclude() {}

  protected:
    /// Has the clients read back, and restarts the nodes that may exit meanwhile.
    bool finish_clients(const Await& await);

    const RunContext& run_;
};

} // namespace promtact::chaos
