// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where in its source the program made the call that a cause blames.
#pragma once

#include <string>
#include <vector>

#include <promtact/base/text/json_writer.hpp>
#include <promtact/crash_model/cause.hpp>

#include "trial/subject_internal.hpp"

namespace promtact::powercut {

/// Sets the finding's `stack` and `stack_note`. Checks record no stacks, so a recovery is run once
/// more for them, which replaces the executor's logs.
void find_source(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause, Finding& finding);
/// If that stack is in Node.js, runs the program once more and adds the script's frames.
void find_node_source(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause, Finding& finding);

/// The program's own function that made the call, without parameters. Empty without its source
/// line.
std::string source_function(const Finding& finding);
/// "file:function" of the script, if its interpreter made the call itself. Empty otherwise.
std::string script_function(const Finding& finding);
/// The program's own call first, then its callers, then the note.
std::vector<std::string> source_text(const Finding& finding);
/// The members `source`, `stack` and `stack_note` of a cause.
void write_source(JsonWriter& json, const Finding& finding);

/// Whether the frame is in Node.js itself.
bool is_in_node(const SourceFrame& frame);
/// Puts the module and an empty log into the work directory, which the caller reaches as `files`.
/// Returns the environment variable that loads it.
Result<std::string> log_node_calls(const std::filesystem::path& files, const std::string& work);
/// The script's frames of the call that was in flight on the operation's file, without a binary.
/// Empty if calls from several places were.
std::vector<SourceFrame> node_frames(
    const std::filesystem::path& files, const crash_model::Model& model, crash_model::Index op);

} // namespace promtact::powercut
