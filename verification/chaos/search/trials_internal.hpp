// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The numbered runs of a search in its output directory, and what their reports mean for it.
#pragma once

#include <promtact/base/unique_fd.hpp>
#include <promtact/chaos_search/search.hpp>

#include "schedule_internal.hpp"

namespace promtact::chaos {

/// The kinds of violation that a run showed, the most specific first. Empty if it neither failed
/// nor got stuck, or did so before the workload began.
std::vector<std::string> violations_of(const Report& report);

/// A drawn fault need not fire, as long as one does. own, drawn: the numbers of faults from the
/// file, and after them. Corrects the verdict and the reasons accordingly.
void excuse_drawn_faults(Report& report, std::size_t own, std::size_t drawn);

/// Creates and locks the directory, and removes what an earlier search wrote there.
/// Errors: refused if it has other content, or if the scenario would be removed; busy
Result<UniqueFd> claim_search_output(const SearchOptions& options);

/// A finished run. Its scenario is `directory` with the extension ".json".
struct TrialRun {
    Report report{};
    std::filesystem::path directory{};
};

class Trials {
  public:
    /// Lifetime: both arguments outlive this object
    Trials(const SearchOptions& options, const ScenarioFile& file)
        : options_(options), file_(file) {}

    /// Errors: those of the runner in the first run. Later ones become the verdict `error`.
    Result<TrialRun> run(const Schedule& schedule);
    /// The same for a scenario that has been saved.
    Result<TrialRun> run_file(const std::filesystem::path& scenario);
    /// Removes the files of a run.
    static void discard(const std::filesystem::path& directory);
    static std::filesystem::path scenario_of(std::filesystem::path directory);

  private:
    [[nodiscard]] std::filesystem::path next_directory() const;

    const SearchOptions& options_;
    const ScenarioFile& file_;
    std::uint64_t count_ = 0;
};

} // namespace promtact::chaos
