// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A further run of the writer, long enough for a store with default settings to rotate its log.
#pragma once

#include <optional>

#include "first_run_internal.hpp"

namespace promtact::powercut {

/// About 100,000 commits of a log, which fill 4 MiB with 42 bytes each. They take 40 MiB here.
inline constexpr std::uint64_t long_run_operations = 300'000;

struct LongRun {
    std::uint64_t lines = 0;
    std::uint64_t bytes = 0;
    bool stopped = false;
    std::optional<Scenario> scenario{};    // up to its last new work; empty if it had none
    Outcome at_end{};                      // of the checker, with nothing lost
    std::chrono::microseconds check_cpu{}; // of that check
    std::chrono::nanoseconds check_time{};
};

/// Whether the writer may have work that the first recording was too short for.
bool needs_long_run(const Plan& plan, const FirstRun& first);
/// Empty if the commands cannot cope with that much data. The report then lists it as untested.
Result<std::optional<LongRun>>
record_long_run(Executor& executor, const Subject& subject, const FirstRun& first, Report& report);

/// Lets a repetition of the scenario get as far, if that is a long run.
void allow_long_run(const Scenario& scenario, crash_model::RecordOptions& options, Enough& enough);

} // namespace promtact::powercut
