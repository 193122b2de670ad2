// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One place to run the plan's commands on the POSIX model. Each worker of a search has its own.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include <promtact/crash_model/mount.hpp>
#include <promtact/netns/fabric.hpp>
#include <promtact/powercut/runner.hpp>
#include <promtact/sandbox/machine.hpp>

#include "backend/backend_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::powercut {

/// What a command made of a disk.
struct Outcome {
    std::string symptom{}; // empty if nothing went wrong
    std::string output{};
    std::optional<int> code{}; // empty if we ended the command
    Role role = Role::checker;
    std::set<std::string> damaged{}; // the files that the built-in check rejects
    bool hasty = false; // it is stuck only by Executor::first_limit, and may have been slow
    bool output_shortened = false;

    void read_output(const std::filesystem::path& log) {
        const LogTail tail = tail_of(log, tail_lines);
        output = tail.with_remark();
        output_shortened = tail.shortened;
    }
    [[nodiscard]] bool failed() const noexcept { return !symptom.empty(); }
    [[nodiscard]] bool stuck() const noexcept { return failed() && !code; }
};

/// When to kill a writer that has acknowledged something.
struct Enough {
    std::uint64_t lines = 0;
    std::chrono::nanoseconds least{}; // these count from its first line
    std::chrono::nanoseconds most{};
    std::chrono::nanoseconds grace{}; // follows `most`, until there are `grace_lines`
    std::uint64_t lines_after_error = 4;
    std::string_view activity{}; // if set, the lines are shown as its progress
    static constexpr std::uint64_t grace_lines = 100;
};

/// Used by one thread at a time, which may be any.
class Executor {
  public:
    /// Requires: prepare_host()
    static Result<Executor>
    create(const Plan& plan, const RunOptions& options, OutsideLedger& ledger);

    /// Shows `start` to a freshly booted machine, and records until shut_down().
    /// `quiet_outside`: until its fault, the run repeats one that wrote no file outside {data}.
    /// That spares looking for such files before each operation.
    Result<void> boot(
        crash_model::Image start, const sandbox::Layer& outside,
        crash_model::RecordOptions options = {}, bool quiet_outside = false);
    Result<crash_model::Recording> shut_down() { return backend_->shut_down(outside_); }
    /// What belongs to the recording that shut_down() has returned.
    OutsideHistory take_outside() { return std::move(outside_); }
    /// As Backend::conclude(), with a warning for each difference from a real file system.
    Result<void> conclude(Report& report, Evidence& evidence) const;
    [[nodiscard]] Backend& backend() const noexcept { return *backend_; }

    /// Calls `runs`, which begins with boot(), and again if the backend asks for that.
    template <class Runs>
    auto repeatably(const Runs& runs) {
        repeatable_ = true;
        auto result = runs();
        repeatable_ = false;
        if (backend_->wants_repeat()) return runs();
        return result;
    }
    /// Runs the setup, the checker or the command until it ends, or the timeout. Like write(), it
    /// returns `cancelled` after an interrupt.
    Result<Outcome> run(Role role, std::uint64_t run, std::string_view lines = {});
    /// Runs the writer. A held sync ends it at once; after a failed one, `enough` counts anew.
    Result<Outcome> write(
        std::uint64_t run, std::string_view lines, const Enough& enough,
        crash_model::SyncFault::Kind fault = {});
    /// The latest output of a command.
    [[nodiscard]] std::filesystem::path log(Role role) const;

    /// Far more than a healthy check has needed so far, or a healthy writer for its first line.
    [[nodiscard]] std::chrono::nanoseconds usual_limit() const;

    std::chrono::nanoseconds timeout;
    /// Ends a checker, or a writer without a line, before the timeout. See Outcome::hasty.
    std::optional<std::chrono::nanoseconds> first_limit{};
    bool has_hung = false; // one of those has reached the plan's whole timeout
    std::uint64_t hasty_outcomes = 0;
    /// How long the latest command ran, or the latest writer needed for its first line.
    std::chrono::nanoseconds latest_answer{};
    /// The same without a fault. A quick search waits only a little longer after an error.
    std::chrono::nanoseconds usual_answer{};
    bool patient = false;                   // lifts that limit
    std::uint64_t ended_waits = 0;          // runs that the limit has ended
    std::vector<std::string> environment{}; // further variables for the commands
    bool notes_reads = false;               // see Execution

  private:
    Executor(const Plan& plan, const RunOptions& options, std::unique_ptr<Backend> backend);
    Result<Outcome> execute(
        Role role, std::uint64_t run, std::string_view lines, const std::function<bool()>& stop);
    [[nodiscard]] std::chrono::nanoseconds limit_of(Role role) const;
    void note_hang(Outcome& outcome);
    [[nodiscard]] bool stops_waiting(std::chrono::nanoseconds since_error) const;
    void note_wait(std::chrono::nanoseconds since_error, bool ended);

    const Plan& plan_;
    const RunOptions& options_;
    std::unique_ptr<Backend> backend_;
    OutsideHistory outside_{};
    std::chrono::nanoseconds slowest_{};
    bool repeatable_ = false;
    std::uint64_t silent_runs_ = 0;     // whose writer neither printed nor exited after an error
    std::chrono::nanoseconds waited_{}; // after errors, beyond the usual time
};

} // namespace promtact::powercut
