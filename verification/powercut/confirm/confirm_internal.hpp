// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Replays a recording on a real file system, cuts the power at a chosen point, and checks.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include <promtact/crash_model/cause.hpp>

#include "attempts_internal.hpp"
#include "trial/subject_internal.hpp"

namespace promtact::powercut {

/// A real cut that the program did not survive. The rig still has the disk as that cut left it.
struct RealFailure {
    Rig rig;
    Failure cut{};
    Outcome outcome{};
    crash_model::Crash observed{}; // what the disk had lost, before any program ran on it
    bool by_program = false; // the program itself met an I/O error there, rather than a replay
};

/// One replay at a time, on the thread that called prepare_work_directory().
class Confirmer {
  public:
    Confirmer(const Subject& subject, const RunOptions& options, block::FileSystem kind)
        : subject_(subject), options_(options), kind_(kind) {}

    /// False if this file system cannot be made to return the error that led to the failure.
    [[nodiscard]] bool can_try(const FailingState& failing) const;
    /// Tries to bring the crash about with what the kernel and the disk may do at any time: write
    /// back some pages, commit the journal, tear unflushed writes. Returns a failure that
    /// shows the cause. The first failure that shows something else goes to `other`, which must not
    /// keep its rig. Errors: refused if the program fails with nothing lost.
    Result<std::optional<RealFailure>> confirm(
        const FailingState& failing, const crash_model::Cause& cause,
        const std::function<void(RealFailure&)>& other);
    /// The replays of confirm() that missed the cause, or the earlier crash that it needs.
    [[nodiscard]] std::uint64_t tries() const { return tries_; }
    /// One cut, of the kind that `number` selects. Errors: as above.
    Result<std::optional<RealFailure>> cut_once(const FailingState& failing, std::uint64_t number);

    /// For a disk that shows the loss on which the model's check has hung for the whole timeout.
    std::optional<std::chrono::nanoseconds> hang_limit{};

  private:
    Result<RealFailure>
    cut(const Scenario& scenario, const crash_model::Crash& crash, const Attempt& attempt);
    Result<std::optional<RealFailure>> try_attempt(
        const FailingState& failing, const Attempt& attempt,
        const crash_model::Cause* cause = nullptr);
    Result<void> run_control(const FailingState& failing, crash_model::Index point);
    Result<bool> reaches(const Scenario& scenario, const crash_model::Crash& crash);
    Result<Outcome> test(Rig& rig, const FailingState& failing);
    /// Runs the program itself into the failing state's I/O error. False if that leaves the
    /// question to a replay; otherwise `failure` is the answer.
    Result<bool> rerun(
        const FailingState& failing, const crash_model::Cause& cause,
        std::optional<RealFailure>& failure);

    const Subject& subject_;
    const RunOptions& options_;
    block::FileSystem kind_;
    std::uint64_t tries_ = 0;
};

} // namespace promtact::powercut
