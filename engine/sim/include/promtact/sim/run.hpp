// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A case carried out on a protocol, and what is to be said about it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// How a run went. fail, stuck, invalid and error carry a stop; vacuous only words.
struct RunReport {
    engine::Verdict verdict = engine::Verdict::pass;
    std::string text{}; // why it is no pass
    std::optional<engine::Stop> stop{};
    engine::RunPlace end{};
    engine::RunCounts counts{};
    engine::ChanceCounts chance{};
    std::vector<std::uint64_t> fault_counts{};     // in the order of the scenario
    std::vector<std::uint64_t> operation_counts{}; // how often each was taken, in the same order
    std::vector<engine::Goals::Goal> goals{};
    std::vector<NodeState> nodes{};
    std::uint64_t commands = 0;
    std::uint64_t restarts = 0;
    ClientsReport clients{};
    RequestsReport requests{};
    /// Written fates that no message asked for, of a case with fates.
    std::size_t fates_unmatched = 0;
    bool interrupted = false; // budget_exhausted, as somebody did not wait for the end
    std::vector<PropertyCount> properties{};
    /// The protocol read a clock or a source of randomness of the host; see run_twice().
    bool read_host = false;
};

/// Asked after every step: true ends the run.
using Interrupted = std::function<bool()>;

struct RunOptions {
    EventSink* sink = nullptr;
    /// Sees every fate after the case's own fates, if it has some, were put in place.
    engine::FateEditor* editor = nullptr;
    /// Told after every step with all that belongs to it.
    std::function<void(Session&)> after_step{};
    /// The run ends when this bound on progress is kept, since nothing else is of interest; empty:
    /// it goes on.
    std::string until_kept{};
    Interrupted interrupted{};
};

/// Runs the case to its end, or until it stops. What the protocol throws is an error of the report.
/// Requires: protocol.problems(run) finds none
RunReport run_case(const Protocol& protocol, const Case& run, const RunOptions& options = {});

/// What a session shows at its end: its stop, or pass, vacuous when a fault never struck, an
/// expected goal was not reached or, where none is expected, an operation was never taken, or
/// when a required property was not checked, fail when the trace is not the expected one.
RunReport report_of(const Case& run, const Session& session);
/// Judges what can be judged after the last step only, then the same. An interrupt cuts that off.
RunReport finish(const Case& run, Session& session, const Interrupted& interrupted);
/// The same before its end, if it did not stop: what it has not shown yet is not held against it.
RunReport interrupted_report(const Case& run, const Session& session);
/// Of a run that could not be carried out.
RunReport error_report(const Case& run, const std::string& text);

/// The goals that runs of the scenario look for, none of them reached yet; nothing when the
/// protocol throws before the first step. Requires: protocol.problems() finds none
std::optional<std::vector<engine::Goals::Goal>>
declared_goals(const Protocol& protocol, const Scenario& scenario);

/// Runs the case and keeps the fates of all messages: what comes back needs no generator any more.
Case with_fates(const Protocol& protocol, const Case& run);

/// What they are called in reports: "split [1]|[2 3] @[200,700)", "transfer [2] @[400,end)".
std::string name_of(const Fault& fault);
std::string name_of(const Operation& operation);

} // namespace promtact::sim
