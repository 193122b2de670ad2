// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The directory that a failure leaves: disk.img, acks, plan.json, two reports and the logs.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include <promtact/durability/runner.hpp>

#include "trial/rig_internal.hpp"
#include "trial/subject_internal.hpp"

namespace promtact::durability {

/// Whether a case could be saved there. Creates nothing.
Result<void> check_output(const std::filesystem::path& out);
/// Saves into a new subdirectory of `out`, and names it in the report. Requires: report.failure
Result<void>
save_case(const Plan& plan, Rig& rig, const std::filesystem::path& out, Report& report);
/// Writes report.json and report.html into each directory that the report names, and gives
/// its files to the invoking user.
Result<void> save_report(const Report& report);
Result<std::filesystem::path> new_case_directory(const std::filesystem::path& out);
/// Writes plan.json and plan.origin.
Result<void> save_plan(Plan plan, const std::filesystem::path& directory);
/// Corrects the paths in the plan of a case that has moved. Errors: those of follow_move()
Result<void> follow_case(Plan& plan, const std::filesystem::path& directory, bool with_writer);

/// Saves a crash state of the model likewise, and names the directory in the finding.
Result<void> save_state(
    const Subject& subject, const Lead& lead, const Station& station,
    const std::filesystem::path& out, Finding& finding);
/// What a command without a checker is checked against, and that check.
Result<void> save_old_and_new(const OldOrNew& files, const std::filesystem::path& directory);
Result<Outcome> check_saved_files(
    const std::filesystem::path& directory, const posix::Tree& disk, std::string_view lines);

struct SavedCase {
    std::filesystem::path image{};
    std::string acknowledged{};
    std::uint64_t run = 0;
    bool was_cut = true;            // otherwise the writer was only killed
    bool before_first_line = false; // the cut came before anything was acknowledged
    bool writer_came_first = false; // it ran on this disk before the checker did
    bool new_checker = false;       // the recheck has another one, which passed no control
    sandbox::Layer outside{};       // see load_outside()
    /// The last names of the files that the program wrote there, if the report lists them all.
    std::optional<std::set<std::string>> program_names{};
};
Result<SavedCase> read_case(const std::filesystem::path& directory);

} // namespace promtact::durability
