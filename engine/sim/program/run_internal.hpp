// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The processes of one run, and the check that a reused process behaves like a new one.
//
// Starting an interpreter costs as much as a thousand events, so processes are reused. Within a
// run only a runtime's process serves a node twice, so a node's memory never survives its crash.
// What a process keeps from another node or run is found by the audit, which repeats an
// incarnation's events in a process with another past and compares the answers. The clocks of that
// process advance between events, so that a timeout on the host's clock changes an answer.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/sim/node.hpp>
#include <promtact/sim/program_wire.hpp>

#include "child_internal.hpp"
#include "program_internal.hpp"

namespace promtact::sim::program {

class Run;

/// What the runs of a protocol share. They take turns on one thread.
struct Program {
    Options options{};
    Hello hello{};
    std::string hello_line{};
    std::vector<std::unique_ptr<Child>> idle{}; // each has served an incarnation
    Run* current = nullptr;                     // whose step is in progress
    std::string clocks_unchecked{};             // why audits cannot shift the clocks, if so
    bool clock_check_waived = false;
    /// The first processes can be confined. Later ones are only if those have asked for it.
    bool confines = true;
    bool asked_for_confinement = false;
    bool confinement_waived = false;
    std::string why_unconfined = "it runs out of the simulator's reach, as in another container";
    bool waits = false; // an audit has seen threads or timed waits

    /// Of this process: a fork starts again.
    struct Counts {
        int process = 0;
        std::uint64_t runs = 0;
        std::optional<std::uint64_t> failed_seed{}; // of the last failure
        std::uint64_t events = 0;                   // since the last audit
        std::uint64_t events_since_start = 0;       // of a process for a node
    };
    Counts counts{};
};

struct Failure {
    engine::Verdict verdict = engine::Verdict::error;
    std::string key{}; // the same for the same bug in another run
    std::string text{};
};

/// A node from one start to its crash.
struct Incarnation {
    struct Exchange {
        std::string event{};
        Child::Reply reply{};
    };
    NodeId node{};
    std::unique_ptr<Child> child{};
    std::uint64_t seed = 0; // of its run
    bool reused = false;    // its process has served another incarnation
    bool ended = false;
    bool closed = false;               // it has had its "end" event
    std::vector<std::size_t> served{}; // the run's incarnations in its process, up to this one
    std::uint64_t events = 0;
    Exchange last{};
    std::deque<std::string> ahead{};    // the fields of the events that it has been sent early
    std::vector<Exchange> transcript{}; // from the first event, up to a limit
};

/// Reads the answers to the events that were sent early and that the run has not reached.
void discard_lookahead(Incarnation& one);

/// Starts a process and greets it. Sets hello_line if it is empty, and otherwise requires the same.
/// Errors: unsupported for a runtime that is not confined, unless the user has waived that
Result<std::unique_ptr<Child>> start_process(Program& program, ClockKind clocks = ClockKind::host);

class Run {
  public:
    /// Lifetime: the program outlives it.
    Run(Program& program, Scenario scenario);
    Run(const Run&) = delete;
    Run& operator=(const Run&) = delete;
    ~Run();

    /// Lifetime: as long as the run.
    Incarnation& begin(NodeId node);
    void end(Incarnation& one);
    /// fields: the event's members after "seq". Once the run has failed, answers are empty.
    /// next: those of the events that follow, unless an answer ends the lookahead
    Answer ask(Incarnation& one, std::string_view fields, std::vector<std::string> next = {});
    /// Whether ask() may be given `next`.
    [[nodiscard]] bool looks_ahead(const Incarnation& one) const;
    /// Fails the run because of the incarnation's last answer.
    void refuse_answer(Incarnation& one, const std::string& problem);
    /// Gives the "end" event to the nodes that are still running.
    void close_all();
    /// After the last step. stop: what ended the run, if anything did
    void finish(const std::optional<engine::Stop>& stop);

    [[nodiscard]] const std::optional<Failure>& failure() const { return failure_; }
    [[nodiscard]] const Hello& hello() const { return program_.hello; }
    [[nodiscard]] const Scenario& scenario() const { return scenario_; }

    std::map<std::uint64_t, Request> requests{}; // by id; any node may answer
    Revision revision = Revision::current;

  private:
    void close(Incarnation& one);
    void record(Incarnation& one);
    [[nodiscard]] Incarnation* donor_for(NodeId node);
    [[nodiscard]] bool is_audit_due(bool failed);
    std::optional<Failure> audit_own_processes();
    std::optional<Failure> audit_failure();

    Program& program_;
    Scenario scenario_;
    std::deque<Incarnation> incarnations_{};
    std::size_t ended_ = 0;
    bool finished_ = false;
    std::size_t transcript_bytes_ = 0;
    std::optional<Failure> failure_{};
    std::string log_{}; // for Options::show_stderr
};

/// Constructs a node of program.current, and says what its hello asks for.
Protocol node_protocol_of(const std::shared_ptr<Program>& program); // shared with the protocol

} // namespace promtact::sim::program
