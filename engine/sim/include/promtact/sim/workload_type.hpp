// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A workload other than the register, without its types. <promtact/sim/model.hpp> makes one from
// a sequential model. Implement WorkloadRun yourself to check something other than linearizability.
#pragma once

#include <any>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include <promtact/base/choice.hpp>
#include <promtact/sim/clients.hpp>
#include <promtact/sim/operations.hpp>

namespace promtact::sim {

/// What a generator knows about the next operation of a client, and its source of randomness.
class Draw {
  public:
    explicit Draw(ChoiceStream stream) : stream_(stream) {}

    std::uint64_t client = 0; // from 1; a client gets a new number after an unknown outcome
    std::uint64_t id = 0;     // from 1 and unique in the run, so it makes a good value
    std::uint64_t key = 0;    // uniform from 1 to the workload's "keys"
    bool read = false;        // true for the workload's share of "reads"

    /// A number from low to high inclusive. Requires: low <= high
    std::uint64_t between(std::uint64_t low, std::uint64_t high) {
        return stream_.between({draws_++}, low, high);
    }
    bool chance(Ppm probability) { return stream_.chance({draws_++}, probability); }

  private:
    ChoiceStream stream_;
    std::uint64_t draws_ = 0;
};

/// An operation as a generator makes it.
struct Invocation {
    std::any input{};
    std::string text{};    // begins with the name of the operation; enters the trace hash
    std::uint64_t key = 0; // the viewer shows a conflict beside other operations on its key
    bool observes = true;  // its result depends on the state
    bool changes = true;   // it may change the state
};

/// An operation as its client saw it.
struct Call {
    std::uint64_t client = 0;
    std::uint64_t id = 0;
    Invocation invocation{};
    HistoryPhase outcome = HistoryPhase::info; // ok, fail or info
    std::any output{};                         // if it is ok, as the next
    std::string output_text{};
    std::uint64_t begin = 0; // positions among all invocations and completions
    std::uint64_t end = 0;
    Step end_step{};
};

/// The generator and the checker of one run.
class WorkloadRun {
  public:
    virtual ~WorkloadRun() = default;

    /// Must depend only on the draw and on what observe() was told.
    virtual Invocation generate(Draw& draw) = 0;
    /// The output in a few words; nullopt if it cannot be a reply to that input.
    [[nodiscard]] virtual std::optional<std::string>
    describe(const std::any& input, const std::any& output) const = 0;
    /// A client has stopped waiting for an operation.
    virtual void observe(const Call&) {}
    /// The name of what check() checks; empty for linearizability.
    [[nodiscard]] virtual std::string property() const { return {}; }
    /// calls: in order of invocation. give_up: true asks for `budget_exhausted`.
    virtual HistoryReport
    check(std::span<const Call> calls, const std::function<bool()>& give_up) = 0;
    /// For Origin::model under eventual consistency, in place of check(): whether the final reads,
    /// which are those of client 0, show each acknowledged update.
    virtual HistoryReport check_final_reads(std::span<const Call> /*calls*/) { return {}; }
};

/// What a scenario selects with "workload": {"type": name}.
struct WorkloadType {
    std::string name{};
    /// Empty for the register workload.
    std::function<std::unique_ptr<WorkloadRun>(const Workload&)> start{};
    /// Why it cannot run with these parameters, if so. Without it, "consistency" is refused.
    std::function<std::optional<Objection>(const Workload&)> refuse{};
    /// The simulator checks convergence only for the workloads that it understands.
    enum class Origin : std::uint8_t { other, built_in, model };
    Origin origin = Origin::other;
};

} // namespace promtact::sim
