// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the commands print.
#pragma once

#include <deque>
#include <functional>
#include <span>
#include <string>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/sim/event_log.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/shrink.hpp>

#include "timeline_internal.hpp"

namespace promtact::sim {

/// What follows "fail: ". A property's name says what should be true, so it cannot stand alone.
std::string headline(engine::Verdict verdict, const std::string& property, const std::string& text);
std::string headline(const RunReport& report);

/// Which run it is, its faults, expected goals and verdict. verbose: also counters and all goals.
std::string text_of(
    const std::string& protocol, const Case& run, const RunReport& report, bool verbose = false);
/// Where it failed, the faults and events before that, the nodes, and the command that repeats it.
std::string failure_text(
    const RunReport& report, const Timeline& timeline, const std::string& command, bool verbose);
/// Sections of that text; empty if there is nothing to list.
std::string causes_text(const Timeline& timeline);
std::string trail_text(const Timeline& timeline, std::size_t room);
std::string suspects_text(const Timeline& timeline);
std::string nodes_text(const RunReport& report);
/// The `view:` and `again:` lines for a simulate or replay command.
std::string commands_text(const std::string& command);
/// The same as the fields of an object that is open.
void write_report(
    JsonWriter& json, const std::string& protocol, const Case& run, const RunReport& report);
void write_failure(
    JsonWriter& json, const RunReport& report, const Timeline& timeline,
    const std::string& command);

/// Whether a file is one of the schema, before anything else of it is read. If not, says what it is
/// instead of `what`.
bool is_of_schema(
    ObjectReader& object, JsonProblems& problems, std::string_view schema, std::string_view what);

/// These complain about a member that is anything else.
engine::Verdict read_verdict(ObjectReader& fields);
Digest128 read_digest(ObjectReader& fields, std::string_view name);
/// Reads each item of the array, if there is one. An item that is no object gets the complaint.
void read_objects(
    const JsonValue* array, JsonProblems& problems, const std::string& complaint,
    const std::function<void(ObjectReader&)>& read);

/// What the nodes say of themselves, as the field "nodes" of an object that is open.
void write_nodes(JsonWriter& json, std::span<const NodeState> nodes);
/// How often each goal was reached, as the field "goals" of an object that is open.
void write_goals(JsonWriter& json, std::span<const engine::Goals::Goal> goals);

/// "faults 7 -> 2, commands 30 -> 1, ..."
std::string sizes_text(const CaseSize& before, const CaseSize& after);
/// The run in a few sentences: its faults, the messages that were lost or late, how it ended.
std::string story_of(const Protocol& protocol, const Recording& recording, bool verbose = false);
/// The same without any further run, and so with the suspects that the timeline has.
std::string story_of(const Timeline& timeline, bool verbose = false);

inline bool is_failure(engine::Verdict verdict) {
    return verdict != engine::Verdict::pass && verdict != engine::Verdict::vacuous;
}

/// The exit code of a verdict.
int exit_of(engine::Verdict verdict) noexcept;

} // namespace promtact::sim
