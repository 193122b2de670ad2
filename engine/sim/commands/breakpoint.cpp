// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <string>
#include <string_view>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/apart.hpp>
#include <promtact/sim/run.hpp>

#include "breakpoint_internal.hpp"
#include "report/timeline_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "sweep/coverage_internal.hpp"

namespace promtact::sim {
namespace {

bool has_debugger() {
    std::ifstream status("/proc/self/status");
    for (std::string line; std::getline(status, line);)
        if (line.starts_with("TracerPid:")) return line != "TracerPid:\t0";
    return false;
}

Error cannot_break(const std::string& why) {
    return {Errc::invalid_argument, 0, "--break " + why};
}

/// "check", "none" or the step of the failure. It is empty if the run crashed, which stops a
/// debugger by itself. A debugger takes its breakpoints out of a child process.
Result<std::string> place_of_failure(const Protocol& protocol, const Case& run) {
    const auto work = [&](const Tell& tell) {
        // The run that follows prints the same.
        static_cast<void>(!std::freopen("/dev/null", "w", stdout));
        static_cast<void>(!std::freopen("/dev/null", "w", stderr));
        const RunReport report = run_case(protocol, run);
        if (!report.stop) return tell("none");
        const bool in_check = report.stop->text.starts_with(check_prefix);
        tell(in_check ? "check" : std::to_string(failure_step(report).value()));
    };
    PROMTACT_TRY_ASSIGN(const Apart child, apart(work, [] { return false; }));
    return child.told;
}

} // namespace

Result<Breakpoint>
Breakpoint::at(const std::string& where, const Protocol& protocol, const Case& run) {
    Breakpoint point;
    if (where != "failure") {
        const Result<std::uint64_t> step = parse_u64(where);
        if (!step || *step == 0 || *step > run.scenario.steps) {
            return cannot_break(
                format_text("must be \"failure\" or a step from 1 to {}", run.scenario.steps));
        }
        point.before_step_ = *step;
    }
    if (!has_debugger())
        return cannot_break("needs a debugger: put `gdb -ex run --args` before the command");
    if (point.before_step_) return point;
    PROMTACT_TRY_ASSIGN(const std::string place, place_of_failure(protocol, run));
    if (place == "none") return cannot_break("failure: this run does not fail");
    point.in_check_ = place == "check";
    if (const auto step = parse_u64(place)) point.before_step_ = std::max<std::uint64_t>(*step, 1);
    return point;
}

void Breakpoint::after_step(std::uint64_t step) {
    if (step == 0) run_position.traps_failed_check = in_check_;
    if (before_step_ != step + 1) return;
    before_step_.reset();
    std::fputs(
        format_text("stopped before step {}; set your breakpoints and continue\n", step + 1)
            .c_str(),
        stderr);
    static_cast<void>(std::raise(SIGTRAP));
}

void Breakpoint::finish() const {
    if (!before_step_) return;
    std::fputs(format_text("the run ended before step {}\n", *before_step_).c_str(), stderr);
}

} // namespace promtact::sim
