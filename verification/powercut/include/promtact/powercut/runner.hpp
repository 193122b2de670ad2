// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Cuts the power under one unmodified program, again and again, and checks what it acknowledged.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/block/file_changes.hpp>
#include <promtact/powercut/finding.hpp>
#include <promtact/powercut/plan.hpp>
#include <promtact/sandbox/verdict.hpp>

namespace promtact::powercut {

using sandbox::Verdict;

/// Where a cut landed.
enum class Moment : std::uint8_t {
    load,       // while the writer ran
    flush,      // inside one of its flushes
    write_back, // while the kernel wrote back what a killed writer had left in the page cache
    recovery,   // while the file system, the checker or the writer recovered from another cut
    idle,       // after the writer had ended and the disk was quiet
};

/// What led up to a cut, at whichever moment it then landed.
enum class Situation : std::uint8_t {
    ordinary,
    journal_commit, // the file system had just committed its metadata, but not unsynced data
    first_start,    // the writer was starting on an unused disk
    after_sigkill,  // the writer had been killed and restarted, with no cut in between
};

/// The cut after which something went wrong.
struct Failure {
    std::uint64_t cut = 0; // from 1; 0 if the power had not been cut
    std::uint64_t run = 0; // the writer's latest {run}
    block::FileSystem file_system{};
    Moment moment{};
    block::Keep keep{};
    block::Cut effect{};
    std::uint64_t acknowledged = 0;    // on this disk
    std::string output{};              // the end of what the failing command printed
    std::filesystem::path directory{}; // the saved case, if there is one
    Situation situation{};
    std::string command{};         // the one that failed: "setup", "writer" or "checker"
    bool output_shortened = false; // the command had printed more before `output`
    bool checked = false;          // the checker ran on the saved disk before the writer did
    /// What the cut did to the files, as sentences. Empty if they were not compared.
    std::optional<std::vector<std::string>> changes{};
    std::uint64_t harmful_cut = 0; // this cut or Report::unchecked_cut; 0 if unknown
    bool replayed = false;         // the operations before the cut came from a recording
    std::vector<block::FileChange::Kind> change_kinds{}; // of each of `changes`
};

/// An entry of Plan::accept that matched nothing, and would accept a cause but for its function.
struct RenamedEntry {
    std::string place{}; // "file:line"
    std::string entry{};
    std::string replacement{};
};

/// Something that the run must test, and has not. The run can still fail, but not pass.
struct Untested {
    std::string item{};   // a hazard's name, or a word such as "long-run"
    std::string reason{}; // also says how to test it, or to leave it out
    bool host_lacks = false;
};

/// A verdict, and what it covers.
struct Report {
    Verdict verdict = Verdict::pass;
    std::string reason{};
    bool control_caught = false; // the checker noticed the loss on a disk that ignored flushes
    std::uint64_t cuts = 0;
    std::array<std::uint64_t, 5> by_moment{};
    std::array<std::uint64_t, 4> by_file_system{};
    std::uint64_t lossy_cuts = 0; // lost some of the disk's cache
    std::uint64_t torn_cuts = 0;
    std::uint64_t acknowledged = 0;
    std::uint64_t cut_p50_ns = 0; // from power off to mounted
    std::uint64_t memory_peak_bytes = 0;
    std::optional<Failure> failure{};
    std::array<std::uint64_t, 4> by_situation{};
    std::uint64_t completed_cuts = 0;       // needed block::Volume::complete_half_done()
    std::optional<Failure> unchecked_cut{}; // came just before the failure's, and was not checked
    std::vector<std::string> warnings{};
    std::optional<StateCounts> states{}; // if the POSIX model was searched
    /// Of the failure, with those first that a real file system confirmed.
    std::vector<Finding> causes{};
    std::uint64_t replayed_cuts = 0; // just after rare operations; not part of `cuts`
    std::string output{};      // of a command that failed, if neither a cut nor a cause has it
    /// What the setup, the writer or the command changed outside {data}, and no cut tested.
    std::vector<std::string> outside_files{};
    std::vector<Finding> risks{};             // of a pass: leftovers, and what only the model shows
    std::vector<Finding> accepted{};          // by an entry of Plan::accept
    std::vector<std::string> stale_entries{}; // of that file; they matched no cause
    std::vector<std::pair<std::string, std::string>> commands{}; // role and shell command
    std::array<HazardRow, all_hazards.size()> hazards{};         // by Hazard
    std::vector<Gap> not_reached{};
    std::vector<std::string> new_entries{}; // that Plan::write_accept added
    /// Words of a command that failed without a crash, each with what was probably meant.
    std::vector<std::pair<std::string, std::string>> corrections{};
    std::optional<Recorder> recorder{}; // if one was used
    bool quick = false;                 // Plan::quick
    std::vector<RenamedEntry> renamed_entries{};
    /// Those of `warnings` that most runs have, each with a few words that say it in a summary.
    std::vector<std::pair<std::string, std::string>> routine_warnings{};
    std::filesystem::path checker_files{}; // has what one check wrote outside {data}, if any did
    std::vector<Untested> untested{};
    std::vector<std::string> left_out{}; // by the user's settings
};

/// The caller's side of a run.
struct RunOptions {
    std::filesystem::path out{}; // gets a new subdirectory for a failure, or a checker's files
    std::function<void(std::uint64_t cuts, std::string_view activity)> progress{};
    std::function<bool()> interrupted{};
    /// Optional. Gets each new cause before a real file system tries it, until one fails the run.
    std::function<void(const Finding& cause)> found{};
    /// Optional. Gets an estimate for the rest of the sampled cuts, just before some calls of
    /// `progress`.
    std::function<void(std::chrono::nanoseconds)> time_left{};
    /// Optional. Gets each reason why the run cannot pass as soon as it is known, perhaps
    /// repeatedly.
    std::function<void(const std::string& reason)> cannot_pass{};
};

/// Runs the controls and then the cuts, and stops at the first failure. Moves the calling
/// thread into a private mount namespace. Errors: denied or unsupported, naming what the host
/// lacks; invalid_argument; not_found for a missing program.
Result<Report> run(const Plan& given, RunOptions options);

/// The plan saved in a failure's directory. Errors: those of load_plan()
Result<Plan> load_case(const std::filesystem::path& directory);
/// Recovers a saved disk, which stays unchanged, runs the checker and restarts the writer.
/// Errors: those of run()
Result<Report>
recheck(const Plan& plan, const std::filesystem::path& directory, const RunOptions& options);

/// For people. It contains the commands' output as they printed it. Causes after the first are
/// shortened to fit a screen.
std::string to_text(const Report& report);
/// For a terminal: the first cause, or what a pass has checked, and every warning. Any other report
/// is as in to_text().
std::string to_summary(const Report& report);
/// Schema promtact.powercut/1.
std::string to_json(const Report& report);
/// A page with the timeline of each cause. It needs no other file.
std::string to_html(const Report& report);

} // namespace promtact::powercut
