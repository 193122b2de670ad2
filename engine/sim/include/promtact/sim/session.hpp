// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One run of some protocol, without its types: what every command drives.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/engine/fate.hpp>
#include <promtact/engine/network.hpp>
#include <promtact/engine/node_words.hpp>
#include <promtact/engine/plan.hpp>
#include <promtact/engine/progress.hpp>
#include <promtact/engine/stop.hpp>
#include <promtact/sim/case.hpp>
#include <promtact/sim/clients.hpp>
#include <promtact/sim/coverage.hpp>
#include <promtact/sim/operations.hpp>
#include <promtact/sim/search.hpp>

namespace promtact::sim {

/// What a SimDisk did. Disk activity is not part of the trace hash.
enum class DiskActivity : std::uint8_t {
    change, // a write, or a change to a size or a name
    sync,
    error, // a request failed, or was acknowledged without taking effect
    loss,  // a crash discarded an unsynced change
};

/// Is told of every event of a run.
class EventSink {
  public:
    EventSink() = default;
    EventSink(const EventSink&) = delete;
    EventSink& operator=(const EventSink&) = delete;
    virtual ~EventSink() = default;

    /// Whether it has use for words about messages; they cost time.
    [[nodiscard]] virtual bool wants_words() const { return false; }
    /// words: of the message, when they are wanted and the wire can describe it; or of a request or
    /// answer of a workload other than the register.
    virtual void on_event(const engine::Event& event, std::string_view words) = 0;
    /// The message of that number was sent.
    virtual void on_send(Step, std::uint64_t) {}
    /// A step ended.
    virtual void on_step(Step) {}
    /// The content of the `client` or `answer` event that follows.
    virtual void on_client_request(const engine::ClientOperation&) {}
    virtual void on_client_answer(const engine::ClientAnswer&) {}
    /// Whether run_case() should call on_disk(), which costs time.
    [[nodiscard]] virtual bool wants_disk_activity() const { return false; }
    virtual void on_disk(NodeId, DiskActivity, std::string_view /*words*/) {}
};

using NodeState = engine::NodeWords;

/// What came of the scenario's workload.
struct ClientsReport {
    std::uint64_t operations = 0; // asked
    std::uint64_t answered = 0;
    std::uint64_t forgotten = 0; // given up by their clients, at a sim::Node that stayed healthy
    HistoryReport history{};
};

/// What came of what was asked of the protocol, by clients and operators, as its members tell it.
struct RequestsReport {
    struct Reason {
        std::string word{};
        std::uint64_t count = 0;
    };
    std::uint64_t asked = 0;
    std::uint64_t answered = 0;
    std::uint64_t open = 0; // neither yet
    std::vector<Reason> failed{};
};

/// A run under way. Nothing it does outlasts it.
class Session {
  public:
    Session() = default;
    Session(const Session&) = delete;
    Session& operator=(const Session&) = delete;
    virtual ~Session() = default;

    /// One step with everything that belongs to it: deliveries, properties, commands, restarts.
    /// False once the run has stopped.
    virtual bool step() = 0;
    /// Judges what can be judged at the end only: what clients saw. Call once, after the last step.
    /// give_up: asked now and then, as a long history takes long; true leaves it undecided.
    virtual void finish(const std::function<bool()>& give_up) = 0;

    [[nodiscard]] virtual const std::optional<engine::Stop>& stop() const = 0;
    [[nodiscard]] virtual engine::RunPlace place() const = 0;
    [[nodiscard]] virtual engine::RunCounts counts() const = 0;
    [[nodiscard]] virtual engine::ChanceCounts chance() const = 0;
    [[nodiscard]] virtual std::vector<std::uint64_t> fault_counts() const = 0;
    [[nodiscard]] virtual std::vector<std::uint64_t> operation_counts() const = 0;
    [[nodiscard]] virtual std::vector<engine::Goals::Goal> goals() const = 0;
    [[nodiscard]] virtual std::vector<NodeState> nodes() const = 0;
    /// How often each invariant and bound was evaluated so far.
    [[nodiscard]] virtual std::vector<PropertyCount> properties() const { return {}; }
    /// The running node that leads in the highest term; see Parts::leader_term.
    [[nodiscard]] virtual std::optional<NodeId> leader() const { return std::nullopt; }
    /// Whether the bound on progress of that name was kept: it cannot be broken any more.
    [[nodiscard]] virtual bool kept(std::string_view bound) const = 0;
    /// Client commands and restarts given so far, left out ones too.
    [[nodiscard]] virtual std::uint64_t commands() const = 0;
    [[nodiscard]] virtual std::uint64_t restarts() const = 0;
    /// What finish() found; nothing of a run without clients.
    [[nodiscard]] virtual ClientsReport clients() const = 0;

    /// Nothing asked: the protocol does not count.
    [[nodiscard]] virtual RequestsReport requests() const = 0;

    /// Lifetime of both: outlives the session, or is taken back with nullptr.
    virtual void observe(EventSink* sink) = 0;
    virtual void edit_fates(engine::FateEditor* editor) = 0;
    /// That fault of the scenario starts or ends in the next step, as Engine::replace_fault()
    /// allows. False if this session cannot take it in, so that the run must be repeated.
    virtual bool aim(std::size_t /*fault*/, const Fault& /*resolved*/) { return false; }
};

/// A protocol as the commands know it.
struct Protocol {
    std::string name{};
    engine::Abilities abilities{};
    /// Where the nodes of a scenario keep what they promise, in a word; empty: nothing to say.
    std::function<std::string(const Scenario&)> store{};
    /// What of the plan the protocol cannot carry out; all of it.
    std::function<std::vector<engine::PlanProblem>(const Case&)> problems{};
    /// A fresh run. Requires: problems() finds none
    std::function<std::unique_ptr<Session>(const Case&)> start{};
    /// Its search of every order of events, or why there is none.
    Searching search{};
    /// What scenarios may decide.
    std::vector<SettingRange> settings{};
    /// Optional. Adds up to so many incidents of the protocol's own choice to a run with swarm
    /// faults, as the scenario's setting "nemesis" asks. It must be deterministic, and may run
    /// the case in order to time faults by what happens in it.
    std::function<void(Case&, std::uint64_t incidents)> nemesis{};
    /// Optional. Prints warnings about the adapter on stderr, once per process.
    std::function<void()> warn{};
    /// Of a sim::Node. Runs one node for `promtact chaos`, and returns the exit code.
    std::function<int()> serve{};
    /// Optional. How many nodes a sweep may crash for good, while the others must make progress.
    std::function<std::uint32_t(const Scenario&)> tolerates{};
};

} // namespace promtact::sim
