// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the commands share: which protocol, which scenario, and how errors are told.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/sim/check_scenario.hpp>
#include <promtact/sim/recording.hpp>
#include <promtact/sim/sim_main.hpp>

#include "report/report_internal.hpp"

namespace promtact::sim {

using harness::may_write;

inline constexpr int exit_usage = 2;
inline constexpr int exit_unsupported = 77;

/// What the files of these commands have near their beginning, each kind its own: one is never
/// written over another kind, nor over a scenario, which has none.
inline constexpr std::string_view case_mark = "\"promtact.case/";
inline constexpr std::string_view sweep_mark = "\"promtact.sweep/";
inline constexpr std::string_view search_mark = "\"promtact.search/";
inline constexpr std::string_view page_mark = "<title>Promtact run</title>";
inline constexpr std::string_view verdict_exits =
    "  0  pass\n  1  fail, vacuous, stuck or error\n  2  usage or a bad file\n"
    "  5  invalid or budget_exhausted\n";

/// Prints "PROGRAM: text" on stderr; returns the exit code of bad usage.
int refuse(const Tool& tool, const std::string& text);
int refuse(const Tool& tool, const Error& error);
/// Returns the exit code of a command, or refuses with its error.
int exit_or_refuse(const Tool& tool, const Result<int>& exit);
Error usage_error(std::string text);

/// Returns command(tool). If a protocol crashes the process, the command is repeated with
/// isolated() protocols to report where, and the process exits with that result.
/// finish: if given, it gets the exit code in either case, and returns the final one.
int reporting_crashes(
    const Tool& tool, const std::function<int(const Tool&)>& command,
    const std::function<int(int)>& finish = {});

/// The program as a shell finds it from here.
std::string called(const Tool& tool);
/// From now on, called() puts these shell words after the program.
void call_with(std::string words);

/// Examples, one line each without the program's name, and exit codes.
std::string
footer(const Tool& tool, const std::vector<std::string>& examples, std::string_view exits);

/// --protocol, where there is a choice.
void add_protocol_flag(harness::FlagSet& flags, const Tool& tool, std::string& name);
/// --step-timeout, after which a run whose step does not end is stuck.
void add_step_seconds_flag(harness::FlagSet& flags, std::uint64_t& seconds);
/// nullptr when this program does not know it.
const Protocol* find_protocol(const Tool& tool, const std::string& name);
/// For messages: that, and which it does know.
std::string unknown_protocol(const Tool& tool, const std::string& name);

/// A sweep keeps "leader" in its faults, because each seed elects its own.
enum class Roles : std::uint8_t { resolve, keep };

/// The scenario of a file for a protocol, with another seed when one is given. An empty name
/// becomes that of the protocol that the scenario is for, or of the first of the program.
/// Making a cluster of it is a step: one that takes longer than step_seconds ends the process as
/// stuck. Requires: a name that is not empty is known. Errors: what is wrong with any of them
Result<Scenario> scenario_for(
    const Tool& tool, std::string& name, const std::string& path, const std::string& seed,
    std::uint64_t step_seconds = 60, LookedFor goals = LookedFor::by_runs,
    Roles roles = Roles::resolve);

/// For a scenario with a "cluster": that its servers were not run. Empty for any other.
std::string cluster_note(const std::string& path, const std::string& protocol);

/// Where the first failure is to be kept: made before anything is run, so that nothing is found in
/// vain. An empty path is none. Errors: naming the path
Result<void> make_corpus(const std::string& path);

} // namespace promtact::sim
