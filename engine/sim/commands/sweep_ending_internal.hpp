// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The report files and the last line of a sweep, however it ends.
#pragma once

#include <chrono>

#include <promtact/base/clock.hpp>
#include <promtact/cli/conclusion.hpp>
#include <promtact/sim/sweep.hpp>

#include "sweep_flags_internal.hpp"

namespace promtact::sim {

/// Used by the thread of the command.
class SweepEnding {
  public:
    /// Checks the paths of --junit and --html, and removes earlier reports. Errors: naming the path
    Result<void> claim(const SweepFlags& flags, const Shard& shard);
    /// Prints the report as the flags say, and takes its verdict.
    void print(const SweepReport& report, const SweepFlags& flags);
    /// Writes the claimed files, and the last line if there was a summary. Returns the exit code.
    int finish(const Tool& tool, int code);

    harness::Conclusion conclusion{
        .suite = "promtact.sweep", .reasons = {"see the command's standard error"}};

  private:
    MonotonicClock clock_;
    std::chrono::nanoseconds begin_ = clock_.now();
    harness::ReportFiles files_{};
    bool json_ = false;
};

} // namespace promtact::sim
