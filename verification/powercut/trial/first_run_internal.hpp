// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The recording that a search starts from, and the controls that show what the checker is worth.
#pragma once

#include <optional>
#include <set>

#include "session_internal.hpp"
#include "subject_internal.hpp"

namespace promtact::powercut {

struct FirstRun {
    std::optional<Scenario> scenario{};
    std::optional<Scenario> reopening{}; // a second run of the writer, with nothing lost
    Enough enough{};                     // how long the writer was allowed to run
    bool stopped = false;                // it had not ended by then
    bool said_done = false;              // a test marked the start of its clean-up
    std::vector<Observation> doubts{};   // controls that did not hold
    bool sound = true; // the checker accepts the end, or else the last acknowledgement
    std::optional<FailingState> failing{};  // the program fails although nothing was lost
    std::set<std::string> discarded{};      // mapped files that the checker empties unread
    std::set<crash_model::Inode> read{};    // by the checker, at the end of the recording
    std::chrono::microseconds check_cpu{};  // of that check
    std::chrono::nanoseconds answer_time{}; // Executor::latest_answer of the recording
};

/// Runs the setup, and notes in `subject` what it has left.
Step run_setup(Executor& executor, Subject& subject, Report& report);
/// Runs the writer or the command, and the controls. Completes `subject`. Requires: run_setup()
Step record_first_run(Executor& executor, Subject& subject, FirstRun& first, Report& report);
/// The same for only the writer's first lines. If that sets `stopped`, the negative control is
/// left out, so the recording can show a failure but no pass.
Step record_preview(Executor& executor, Subject& subject, FirstRun& first, Report& report);

/// Of the commands that have ended.
std::chrono::microseconds cpu_of_children();
/// recording_grace() at the current load.
std::chrono::seconds current_grace();

/// Only code may stay on the host. Data there would not be tested, and could be overwritten.
struct PathAdvice {
    /// The words that name a program or a script, each with a version that has the absolute path.
    std::vector<std::pair<std::string, std::string>> corrections{};
    std::string copy{}; // a shell command that brings the first other file to the test directory
};

/// `disk` is what the command found.
PathAdvice advise_on_paths(const Plan& plan, Role role, const crash_model::Tree& disk);

} // namespace promtact::powercut
