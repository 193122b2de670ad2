// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs a chaos scenario under random fault schedules, and shrinks its failures.
// docs/chaos/search.md is the guide.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// What to search, and for how long.
struct SearchOptions {
    std::filesystem::path file{};        // the scenario
    std::uint32_t faults = 0;            // drawn for each run, besides those of the file
    std::string kinds{};                 // "crash,split=3" or "uniform"; empty: the usual ones
    std::optional<std::uint64_t> seed{}; // the first; by default the file's
    std::uint64_t runs = 20;             // over all shards
    std::chrono::nanoseconds time{};     // if not 0, replaces `runs`: no run starts after it
    std::uint64_t shard = 0;             // runs every `shards`-th seed, starting with this one
    std::uint64_t shards = 1;
    std::chrono::nanoseconds shrink_time = std::chrono::minutes(3); // no run starts after it
    std::uint64_t reruns = 5;                                       // of the saved scenario
    std::filesystem::path save{}; // by default failure.json in run.out
    /// `out` is the directory of the whole search, and `progress` gets one line for each run.
    /// With a `command`, that is the workload, and its exit code decides.
    RunOptions run{};
    std::function<Result<Report>(const Plan&, const RunOptions&)> runner = chaos::run;
    bool feedback = true; // aim faults at what earlier runs have shown
    /// Runs at once; 0: one for each core, up to 8. Above 1, `runner` and `run.interrupted` are
    /// called from several threads.
    std::uint32_t jobs = 1;
    std::string text{};             // if not empty, stands for the content of `file`
    std::filesystem::path accept{}; // a file of symptoms that do not fail the search
    bool keep_going = false;        // after a failure too
    /// How far a run may be lengthened. 0: to 4 times the file's, 1 minute or what maxOutage needs.
    std::chrono::nanoseconds longest_run{};
    /// The first runs have one basic fault each, unless `kinds` is "uniform". They do not count
    /// towards `runs`, and 2 random runs follow them even after `time`.
    bool checklist = false;
    /// Gets the number of a run and its latest fault or phase, and an empty text when it has ended.
    /// It is called on the run's thread.
    std::function<void(std::uint64_t, const std::string&)> status = [](std::uint64_t,
                                                                       const std::string&) {};
    /// Once each request has met a ConnectionFault, no more than this many runs have one, over all
    /// shards.
    std::uint64_t points_max = UINT64_MAX;
    std::filesystem::path save_schedule{}; // gets what the first failure adds to the scenario
};

/// How the schedule of a run was chosen.
enum class SearchStrategy : std::uint8_t {
    drawn, // at moments that every cluster has
    aimed, // some of them at events of earlier runs
    calm,  // after a long stretch without faults
    checklist
};

/// One run with a drawn schedule.
struct SearchRun {
    std::uint64_t seed = 0;
    Verdict verdict = Verdict::pass;
    std::string reason{};
    std::vector<std::string> faults{};
    std::filesystem::path kept{}; // its output directory; empty if that was removed
    std::uint64_t number = 0;     // in the order of their starts, from 1
    std::uint64_t end_ns = 0;     // since the search began
    std::uint64_t new_behaviours = 0;
    std::string origin{}; // what it owes to earlier runs; empty if its seed alone decides it
    std::vector<std::string> schedule{}; // its faults, as JSON
    std::vector<std::string> actions{};  // those that were drawn, as JSON
    SearchStrategy strategy = SearchStrategy::drawn;
    std::string target{};           // the first of `targets`
    bool target_fired = false;      // the fault that was aimed at it
    bool target_at_startup = false; // only the start of a node has shown it
    std::optional<Outage> outage{}; // its longest
    std::vector<std::string> targets{};
    std::vector<std::string> symptoms{}; // as lines for SearchOptions::accept
    std::uint64_t steps = 0;
    PhaseTimes phases{};
    std::optional<Outage> gap{};      // its longest
    std::uint64_t await_requests = 0; // its Cluster::await_requests; 0: the file's
    /// The drawn fields of "workload" and the drawn `{alternatives}`, with their values.
    std::map<std::string, std::string> variation{};
};

/// What became of the drawn faults of one kind.
struct KindCoverage {
    std::string kind{};
    std::uint64_t drawn = 0;
    std::uint64_t fired = 0; // in runs that passed or failed
    bool named = false;      // by the user, so it must fire
    std::string failure{};   // of a procedure's last call that failed
};

/// Runs of a saved scenario after shrinking.
struct Reruns {
    std::uint64_t faults = 0; // of the scenario
    std::uint64_t count = 0;
    std::uint64_t reproduced = 0; // showed the same violation
};

/// A failure that a search has saved.
struct SearchFailure {
    Verdict verdict = Verdict::fail;
    std::uint64_t seed = 0;
    std::string violation{}; // "lost writes", "the anomaly G2-item", "stuck", ...
    std::uint64_t found_ns = 0;
    std::uint64_t original_faults = 0;
    std::filesystem::path original{};   // the scenario as it was drawn
    std::filesystem::path scenario{};   // the shrunk one
    std::vector<std::string> faults{};  // of `scenario`, as JSON
    std::filesystem::path report{};     // the directory of a failed run of `scenario`
    std::vector<std::string> reasons{}; // of that run
    std::uint64_t shrink_runs = 0;
    bool shrink_complete = false; // every candidate was tried
    Reruns reruns{};
    /// If the smallest schedule was unreliable, others are rerun too. This is the last one that
    /// lost.
    std::optional<Reruns> alternative{};
    std::vector<std::string> causes{}; // of the run in `report`
    /// Of a failure on `posix`. If one of these failed, `report` is such a run.
    std::optional<Reruns> on_ext4{};
    std::string file_system{};                       // of `scenario`; empty without a modelled disk
    std::vector<std::string> actions{};              // the drawn ones of `scenario`, as JSON
    std::uint64_t run = 0;                           // the number of the run that found it
    SearchStrategy strategy = SearchStrategy::drawn; // of that run
    std::string accept{};                            // its symptom
    std::filesystem::path accept_file{};             // set if its runs showed accepted symptoms too
    std::vector<std::string> test_output{}; // Report::command_output of the run that found it
    bool cuts_power = false;                // with a fault that the search has chosen
    std::map<std::string, std::string> variation{}; // of `scenario`, as in SearchRun
    std::vector<std::string> needed{};              // of those: the runs without one did not fail
    std::vector<std::string> not_needed{}; // the first run had them, and `scenario` does not
};

/// The runs that showed one symptom.
struct SymptomGroup {
    std::string accept{}; // its line for SearchOptions::accept
    std::string violation{};
    bool accepted = false;
    std::vector<std::uint64_t> runs{};
};

/// One of the basic tests that open a search.
struct ChecklistRow {
    std::string name{};               // "kill the leader"
    std::optional<Verdict> verdict{}; // unset if the search ended first
    std::string reason{};             // of a verdict other than `pass`, or what was survived
    bool accepted = false;            // its run showed an accepted symptom
    std::uint64_t run = 0;
    std::optional<Outage> outage{};
    std::optional<Outage> gap{};
    std::optional<std::uint64_t> test_ns{}; // how long the command ran
};

/// The result of a search.
struct SearchReport : Decision {
    std::string name{};
    std::uint64_t duration_ns = 0;
    std::uint64_t operations = 0; // completed, in runs that passed or failed
    std::vector<SearchRun> runs{};
    std::vector<KindCoverage> kinds{};
    std::optional<SearchFailure> failure{};
    std::uint32_t jobs = 1;
    std::uint64_t cuts = 0;              // power cuts, in runs that passed or failed
    std::uint64_t harmful_cuts = 0;      // those that met unflushed writes or changed a file
    std::vector<std::string> warnings{}; // the first few different ones of the runs
    std::vector<SearchFailure> other_failures{}; // with `keep_going`; each showed a new symptom
    std::vector<SymptomGroup> symptoms{};
    std::vector<std::string> stale_entries{}; // of SearchOptions::accept, which matched nothing
    std::uint64_t reaction_ns = 0; // the cluster's time to replace a node; 0 if it never did
    std::uint64_t workload_ns = 0; // of all runs, including those that shrink and rerun
    std::vector<std::string> node_names{}; // as in Report
    std::vector<ChecklistRow> checklist{};
    std::vector<std::string> test{};      // the command that replaced the workload
    std::filesystem::path test_outputs{}; // holds a directory for each of its runs that is kept
    std::map<std::uint32_t, std::uint64_t> restarts{}; // as in Report, of all `runs`
    std::uint64_t test_requests = 0;                   // the fewest that it is known to send
    std::vector<std::string> test_output{}; // Report::command_output of the run without faults
    bool sudo = false;                      // RunOptions::invoker ran the test
    bool loopback = false;                  // the scenario has Cluster::loopback
    std::vector<std::string> limits{};      // of the sample that its random runs were
    std::uint64_t largest_value = 0;        // of the padded ones, in bytes
    std::uint64_t padded_bytes = 0;         // the most that one run sent
    /// Patterns of the files that running nodes created with a new number, replaced and removed.
    std::vector<std::string> rotated{};
    std::vector<std::string> replaced{};
    std::vector<std::string> removed{};
};

/// Writes search.json to the output directory, whatever the verdict.
/// Errors: format or invalid_argument for the file or an option; refused or busy for the directory;
/// those of run() in the first run; those of writing files
Result<SearchReport> search(const SearchOptions& options);

/// It can contain text from servers and clients, which the caller must escape for a terminal.
std::string to_text(const SearchReport& report);
/// Schema promtact.chaos-search/1.
std::string to_json(const SearchReport& report, const SearchOptions& options);

} // namespace promtact::chaos
