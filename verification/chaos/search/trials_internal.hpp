// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The numbered runs of a search in its output directory, and what their reports mean for it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <thread>

#include <promtact/chaos/output_directory.hpp>
#include <promtact/chaos_search/search.hpp>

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

/// The kinds of violation that a run showed, the most specific first. Empty if it neither failed
/// nor got stuck, or did so before the workload began and violated none of its own properties.
std::vector<std::string> violations_of(const Report& report);

/// Creates and locks the directory, and removes what an earlier search wrote there.
/// Errors: refused if it has other content, or if the scenario would be removed; busy
Result<OutputDirectory> claim_search_output(const SearchOptions& options);

/// A finished run. Its scenario is `directory` with the extension ".json".
struct TrialRun {
    Report report{};
    std::filesystem::path directory{};
    std::uint64_t number = 0;
};

/// Runs scenarios, up to jobs() at once and each on a thread of its own. With one job, start() runs
/// the scenario on the calling thread.
class Trials {
  public:
    /// Lifetime: `options` outlives this object
    Trials(const SearchOptions& options, std::uint32_t jobs) : options_(options), jobs_(jobs) {}
    ~Trials() { cancel(); }
    Trials(const Trials&) = delete;
    Trials& operator=(const Trials&) = delete;

    [[nodiscard]] std::uint32_t jobs() const { return jobs_; }
    /// The runs that next() has not yet returned.
    [[nodiscard]] std::size_t in_flight() const { return threads_.size(); }
    /// Returns the number of the run, from 1. Requires: in_flight() < jobs()
    std::uint64_t start(const ScenarioFile& file, const Schedule& schedule, bool observe = false);
    /// The same for a scenario that has been saved.
    std::uint64_t start_file(const std::filesystem::path& scenario, bool observe = false);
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
    };
    [[nodiscard]] std::filesystem::path directory_of(std::uint64_t number) const;
    Ended take();

    const SearchOptions& options_;
    std::uint32_t jobs_;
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

} // namespace promtact::chaos
