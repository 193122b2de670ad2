// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node program as a protocol of the simulator: docs/simulate/protocol.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/sim/recording.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::sim::program {

struct Options {
    std::vector<std::string> argv{};
    std::uint64_t event_seconds = 10;
    bool fresh_processes = false;
    bool show_stderr = false;
};

/// Begins the protocol's name, so that a saved case never runs a built-in protocol instead.
inline constexpr std::string_view name_prefix = "program.";
/// The property of a run in which the program crashed, broke the protocol or was not deterministic.
inline constexpr std::string_view failure_property = "node program";
inline constexpr std::string_view nondeterminism_key = "nondeterminism";

/// Runs the program once, to learn its name and properties. Errors: it cannot be started, or does
/// not answer as it must
Result<Protocol> protocol_of(const Options& options);

/// The files of code that the command loads until a node has started, apart from the system's, and
/// the scripts beside them, which a handler may import later. Without ptrace, only the latter.
std::vector<std::string> module_files(const std::vector<std::string>& argv);

/// Ends the audits of this process, which shrinks an audited failure or will give no verdict.
void end_audits();
/// While set, a missed liveness bound is not audited as a failure, because another run decides it.
void expect_stalls(bool expected);

/// From now on, the first and the latest run of this process that passed wait for
/// run_postponed_audit().
void postpone_audits();
struct FailedAudit {
    std::uint64_t seed = 0;
    Outcome outcome{};
};
/// Which ends of the sweep this process has run.
struct SweepEnds {
    bool first = false;
    bool last = false;
};
std::optional<FailedAudit> run_postponed_audit(SweepEnds ends);

/// Whether the program did not answer an event.
bool is_hang(const Outcome& outcome);
/// Why such a failure is not shrunk; empty if it is.
std::string_view why_not_shrunk(const Outcome& outcome);

} // namespace promtact::sim::program
