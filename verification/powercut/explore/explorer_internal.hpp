// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Performs the tasks of a schedule on several executors at once, and adds those that follow.
#pragma once

#include <condition_variable>
#include <list>
#include <mutex>
#include <span>

#include <promtact/base/trace_hash.hpp>
#include <promtact/crash_model/rare_work.hpp>

#include "budget_internal.hpp"
#include "repairs_internal.hpp"
#include "tasks_internal.hpp"
#include "trial/outside_control_internal.hpp"

namespace promtact::powercut {

/// Its methods are called by one thread.
class Explorer {
  public:
    Explorer(const Subject& subject, const FirstRun& first, const Repairs& repairs);
    /// Adds the opens, reads and closes to fail, which takes further runs of the program.
    Result<void> add_access_faults(Executor& executor, Report& report);
    /// Adds the kills between stores to mappings, which takes further runs too.
    Result<void> add_stepped_runs(Executor& executor, Report& report);
    /// Adds the tasks in its new work. `states` is the budget of the search.
    void add_long_run(LongRun run, std::uint64_t states);
    /// Does add_access_faults() for the long run, once there is one.
    Result<void> add_later_access_faults(Executor& executor);

    /// Returns at the first failure, or when no task is left that `allows` admits. One worker at a
    /// time calls that, and it may read `spent`.
    Result<std::optional<FailingState>>
    run(std::span<Executor> executors, const Schedule::Allows& allows);
    /// Sets the report's `states` and `not_reached`.
    Tallies summarise(Report& report) const;

    Spent spent{}; // the caller keeps its stage, and what it says about causes
    /// Executor::first_limit for the checks of single states, and for those after a fault.
    std::optional<std::chrono::nanoseconds> state_limit{};
    std::optional<std::chrono::nanoseconds> fault_limit{};
    OutsideControl outside_control;

  private:
    using Turn = Schedule::Turn;
    void work(Executor& executor, const Schedule::Allows& allows);
    Result<void> perform(Executor& executor, const Turn& turn, const State& state);
    Result<void> perform(Executor& executor, const Turn& turn, const Restart& restart);
    Result<void> perform(Executor& executor, const Turn& turn, Fault fault);
    Result<void> perform(Executor& executor, const Turn& turn, const SomeStores& stores);
    [[nodiscard]] std::optional<FailingState>
    prepare(const Scenario& scenario, const crash_model::Crash& crash, Check check) const;
    bool was_accepted(const Turn& turn, const Digest128& digest);
    bool count_state(const FailingState& failing);
    Result<bool> needs_patience(Executor& executor, const FaultRun& run) const;
    Result<bool> survives(Executor& executor, const Turn& turn, FailingState failing);
    void keep(const Turn& turn, std::list<Scenario>& one, std::vector<Group> groups);
    void note_unstepped(const crash_model::Model& model, Report& report);
    void note_doubts(Tallies& tallies) const;
    bool make_room(const Scenario& scenario, std::vector<Group>& groups);

    const Subject& subject_;
    const FirstRun& first_;
    const Repairs& repairs_; // changes only while no worker runs

    std::mutex mutex_; // guards the rest, and `spent`
    std::condition_variable changed_;
    Schedule schedule_;
    std::list<Scenario> scenarios_{};
    std::set<std::uint64_t> seen_{};                      // states
    std::set<std::uint64_t> recoveries_{};                // of the checker
    std::uint64_t kept_bytes_ = 0;                        // of the runs with an error
    std::map<std::uint64_t, Lane> forgotten_{};           // the groups of those that did not fit
    std::vector<std::pair<Hazard, SomeStores>> doubts_{}; // the checker rejected a part of these
    StateCounts counts_{};
    crash_model::Turnover turnover_{};
    std::uint64_t long_state_cost_ = 0;
    std::uint64_t long_fault_operations_ = 0; // that an allowance pays for
    const Scenario* untraced_long_run_ = nullptr;
    std::set<Digest128> accepted_{};
    Tallies tallies_{};
    std::set<std::uint64_t> in_flight_{}; // turns
    std::map<std::uint64_t, FailingState>
        failing_states_{}; // by turn, so that the workers' speed does not matter
    std::optional<Error> error_{};
};

/// Of all that the failing state's check depends on. Times that the kernel chose count only by
/// their order. Empty if the check may depend on more, or would cost little more than its digest.
std::optional<Digest128> check_digest(
    const Subject& subject, const FailingState& failing, std::string_view lines,
    std::chrono::microseconds check_cpu);

} // namespace promtact::powercut
