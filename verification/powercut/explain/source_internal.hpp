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

} // namespace promtact::powercut
