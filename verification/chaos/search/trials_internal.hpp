// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The numbered runs of a search in its output directory, and what their reports mean for it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <thread>

#include <promtact/base/host/mount_table.hpp>
#include <promtact/chaos/output_directory.hpp>
#include <promtact/search/search.hpp>

#include "chaos/verdict/decide_internal.hpp"
#include "chaos/verdict/symptoms_internal.hpp"
#include "schedule_internal.hpp"

namespace promtact::chaos {

class Stopwatch {
  public:
    [[nodiscard]] std::chrono::nanoseconds elapsed() const {
        return std::chrono::steady_clock::now() - start_;
    }
    [[nodiscard]] std::uint64_t ns() const { return static_cast<std::uint64_t>(elapsed().count()); }

  private:
    std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

/// The end of a command line that runs `command`, quoted for a shell. Empty if that is.
std::string after_dashes(const Command& command);

/// Creates and locks the directory, and removes what an earlier search wrote there.
/// Errors: refused if it has other content, or if the scenario would be removed; busy
Result<OutputDirectory> claim_search_output(const SearchOptions& options);

/// A finished run. Its scenario is `directory` with the extension ".json".
struct TrialRun {
    Report report{};
    std::filesystem::path directory{};
    std::uint64_t number = 0;
    std::vector<Symptom> symptoms{}; // without the accepted ones
    std::vector<Symptom> accepted{};
    Plan plan{};
    bool excused = false; // the run failed, but only with accepted symptoms

    /// Gives the report the verdict of its observations.
    void decide() { static_cast<Decision&>(report) = chaos::decide(plan, report, excused); }
};

/// Runs scenarios, up to jobs() at once and each on a thread of its own. With one job, start() runs
/// the scenario on the calling thread.
class Trials {
  public:
    /// Lifetime: `options` outlives this object
    Trials(const SearchOptions& options, std::uint32_t jobs, std::vector<AcceptEntry> entries)
        : options_(options), jobs_(jobs), entries_(std::move(entries)) {}
    ~Trials() { cancel(); }
    Trials(const Trials&) = delete;
    Trials& operator=(const Trials&) = delete;

    [[nodiscard]] std::uint32_t jobs() const { return jobs_; }
    [[nodiscard]] const std::vector<AcceptEntry>& entries() const { return entries_; }
    /// Requires: in_flight() == 0
    void set_jobs(std::uint32_t jobs) { jobs_ = jobs; }
    /// Of all runs that have ended.
    [[nodiscard]] std::uint64_t workload_ns() const { return workload_ns_; }
    /// The runs that next() has not yet returned.
    [[nodiscard]] std::size_t in_flight() const { return threads_.size(); }
    /// Returns the number of the run, from 1. Requires: in_flight() < jobs()
    std::uint64_t start(const ScenarioFile& file, const Schedule& schedule, bool observe = false);
    /// Runs that start from now on are traced only if their faults need it.
    void stop_observing_syncs() { observe_syncs_ = false; }
    /// Waits for a run to end. Requires: in_flight() > 0
    /// Errors: those of writing a scenario, and of the runner in the first run to end. Later ones
    /// become the verdict `error`.
    Result<TrialRun> next();
    /// Interrupts the runs in flight, and removes their files.
    void cancel();

    /// Removes the files of a run.
    static void discard(const std::filesystem::path& directory);
    static std::filesystem::path scenario_of(std::filesystem::path directory);

  private:
    struct Ended {
        std::uint64_t number = 0;
        Result<Report> report;
        Plan plan{};
        std::vector<Symptom> accepted{};
    };
    bool accept(const Symptom& symptom, std::vector<Symptom>& accepted) const;
    [[nodiscard]] std::filesystem::path directory_of(std::uint64_t number) const;
    Ended take();

    const SearchOptions& options_;
    std::uint32_t jobs_;
    const std::vector<AcceptEntry> entries_;
    std::uint64_t workload_ns_ = 0;
    std::uint64_t count_ = 0;
    bool observe_syncs_ = true;
    bool any_ended_ = false;
    Result<void> written_{};
    std::atomic<bool> cancelled_ = false;
    std::map<std::uint64_t, std::thread> threads_{};
    std::mutex mutex_; // guards ended_
    std::condition_variable run_ended_;
    std::deque<Ended> ended_{};
};

/// Runs mostly wait, so a host can often take more of them than it has cores.
struct HostUse {
    std::uint64_t busy_ticks = 0; // of all CPUs, since the boot
    std::uint64_t all_ticks = 0;
    std::uint64_t available_kib = 0; // within the limits of our cgroups

    /// What cannot be read is 0.
    static HostUse now(const SystemRoots& roots = {});
};

/// How many runs a search starts at once. `asked` is the value of --jobs, or 0 for the default.
std::uint32_t jobs_at_start(std::uint32_t asked, bool own_data);

/// The bytes of padded values that one of `jobs` runs may write, with `memory` bytes available and
/// `space` bytes free in the output directory.
std::uint64_t
padding_that_fits(const Plan& plan, std::uint32_t jobs, std::uint64_t memory, std::uint64_t space);

/// Most clusters mainly wait, so a search may run this many times the jobs that it starts with.
constexpr std::uint32_t jobs_growth_max = 2;

/// How many runs fit, if a search started with `least` jobs and had `ran` between the two samples.
/// `before` has the memory that was available at its start, and `after` the least since.
[[nodiscard]] std::uint32_t
jobs_that_fit(std::uint32_t least, std::uint32_t ran, const HostUse& before, const HostUse& after);

} // namespace promtact::chaos
