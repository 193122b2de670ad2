// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Puts what a search found into words, JSON and a page.
#pragma once

#include <set>
#include <span>
#include <string>
#include <vector>

#include <promtact/base/text/json_writer.hpp>
#include <promtact/crash_model/cause.hpp>

#include "accepted_internal.hpp"
#include "trial/subject_internal.hpp"
#include "verdict_internal.hpp"

namespace promtact::powercut {

/// `failing` has the shrunk crash, and the outcome of checking it.
Finding describe(const FailingState& failing, crash_model::Cause cause);
/// Sets the finding's call, file and process to those of the operation.
void name_call(const crash_model::Model& model, crash_model::Index index, Finding& finding);
/// `finding` describes the cause.
Signature signature_of(
    const crash_model::Model& model, const crash_model::Cause& cause, const Finding& finding);
/// Whether both blame the same call in the same way, in whichever phase.
bool is_same_fault(const Finding& one, const Finding& other);
/// The first incomplete output and the first undeleted input that a crash can leave, if it loses
/// nothing else. Requires: subject.files
std::vector<Finding>
find_leftovers(const Subject& subject, const Scenario& scenario, AcceptedCauses& accepted);
/// One sentence for each kind of operation that was pending at an acknowledgement: renames, then
/// the commonest. Left out are deletions, temporary files, and logs unless the checker has `read`
/// them.
std::vector<std::string> unsynced_at_acknowledgements(
    const crash_model::Model& model, const std::set<crash_model::Inode>& read,
    bool only_attributes);

/// What the JSON and the text call an enumerator.
struct ReportName {
    std::string_view key;
    std::string_view phrase;
};

/// "ext4, xfs; not seen on btrfs in 5 tries", or that it is a risk of the model alone.
std::string confirmation_text(const Finding& finding);
std::string harm_text(const Finding& finding);
std::string hazard_text(const Finding& finding);
std::string crash_text(const Finding& finding);
std::string_view phrase_of(Phase phase);
/// Empty without a directory.
std::string replay_command(const std::filesystem::path& directory);
/// Lines of the text report.
std::string hazards_text(const Report& report);
std::string gaps_text(const Report& report);
std::string renamed_text(std::span<const RenamedEntry> entries);
/// What a quick search has left out, or nothing for another.
std::string skipped_text(const Report& report);
/// The lines that are not empty, with the label before the first.
std::string labelled(std::string_view label, const std::vector<std::string>& lines);
/// The number of causes that causes_text() shows.
std::size_t count_distinct_causes(const Report& report);
std::string states_text(const StateCounts& states, bool brief);
/// Each cause once. Those after the first lose details until all fit, but never an accept line.
std::string causes_text(const Report& report, std::uint64_t lines_max);
void write_hazards(JsonWriter& json, const Report& report);
void write_search(JsonWriter& json, const Report& report);

} // namespace promtact::powercut
