// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A failure made small, told to people and kept as a file, whatever the protocol does meanwhile.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <promtact/base/clock.hpp>
#include <promtact/base/os/progress.hpp>
#include <promtact/sim/shrink.hpp>

#include "commands/command_common_internal.hpp"

namespace promtact::sim {

/// The smallest case so far.
struct SmallCase {
    std::string file{};      // its text
    std::string words{};     // how much smaller it became, and its story
    bool unfinished = false; // a limit ended the shrinking
};

/// Hears of every smaller case, shows how far it got, and passes on what is worth keeping.
class SmallCases {
  public:
    using Pass = std::function<void(const SmallCase& smallest)>;

    /// Lifetime of the protocol and the clock: outlive it.
    SmallCases(const Protocol& protocol, const Clock& clock, Pass pass);

    /// For ShrinkOptions::progress. before: runs spent until then
    void hear(const ShrinkState& state, std::uint64_t before = 0);
    /// A case that may yet become smaller. Its story has no suspects, which take many runs to find.
    void pass_interim(const ShrinkReport& report) {
        pass_story(report, timeline_of(protocol_, report.small.run));
    }
    /// The end. cpu_time: what is left for finding suspects
    void pass(
        const ShrinkReport& report,
        std::chrono::nanoseconds cpu_time = std::chrono::nanoseconds::max());

  private:
    void pass_story(const ShrinkReport& report, const Timeline& timeline);

    const Protocol& protocol_;
    const Clock& clock_;
    Pass pass_;
    Progress bar_;
    std::optional<std::uint64_t> first_seed_{}; // of the failure that is made small
    std::optional<std::size_t> weight_{};       // of the smallest that was passed on
    std::chrono::nanoseconds passed_at_{};
};

/// The line with the command that shrinks the saved case further; empty if that is finished.
std::string shrink_command_text(const Tool& tool, const SmallCase& small, const std::string& path);

/// Whether a run with this verdict has a failure to shrink.
bool can_be_shrunk(engine::Verdict verdict);

using ShrinkWork = std::function<void(const Protocol& protocol, const SmallCases::Pass& pass)>;

/// Runs `work` in a child process. If a run crashes that, `work` starts again with the isolated()
/// protocol. A run longer than run_seconds (0: no limit) ends it with the smallest case so far.
/// Nothing when no case was passed on. crashes: known to, so isolate at once.
/// Errors: those of fork(2) and pipe(2)
Result<std::optional<SmallCase>> make_small(
    const Protocol& protocol, bool crashes, std::uint64_t run_seconds, const ShrinkWork& work);

/// Before every run of that work.
void limit_run(std::uint64_t run_seconds);

} // namespace promtact::sim
