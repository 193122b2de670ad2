// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The tasks that a recording offers.
#pragma once

#include <optional>
#include <vector>

#include "schedule_internal.hpp"
#include "trial/long_run_internal.hpp"

namespace promtact::powercut {

/// The crash states in the subject's focus. For the first recording, also a restart on each kind of
/// damage.
std::vector<Group> states_of(const Subject& subject, const Scenario& scenario);
/// Removes and returns the first states of a run with an error, which are checked with that run.
/// They start with the files as it left them.
std::vector<crash_model::Crash> take_share_of_run(std::vector<Group>& groups, std::uint64_t seed);
/// The stores to mappings in a recording without an error.
std::vector<Group> stores_of(const Scenario& scenario);
Result<bool>
accepts_any_order(Executor& executor, const Subject& subject, const SomeStores& stores);
/// The kills after single stores, in a recording with Fault::stepped_stores.
std::vector<Group> kills_at_stores_of(const Scenario& scenario);
/// Counts a further call that is like those of the group, and offers it once they have had a turn.
void add_repeat(Group& group, const Fault& fault);
/// The kills and the errors that the plan allows, at each call site of the first two runs.
std::vector<Group> faults_of(const Subject& subject, const FirstRun& first);
/// The same in the new work of a long run.
std::vector<Group>
faults_in_new_work(const Subject& subject, const FirstRun& first, const Scenario& run);
/// The errors at the call sites that only this restart after a kill has, such as a rollback's.
std::vector<Group> recovery_errors_of(
    const Subject& subject, const FirstRun& first, const Scenario& recovery, const Schedule& known);

/// The failed opens, reads and closes. It repeats those two runs to find their call sites.
Result<std::vector<Group>>
access_faults_of(Executor& executor, const Subject& subject, const FirstRun& first, Report& report);
/// The same for the call sites that only a long run has. It repeats that run.
Result<std::vector<Group>> later_access_faults_of(
    Executor& executor, const Subject& subject, const FirstRun& first, const Scenario& long_run);

struct FaultRun {
    Scenario scenario;
    bool restart_failed = false;
    bool cut_short = false; // a quick search ended it while it waited after the error
};
/// Empty if this run did not get as far as the fault. Without one, it lists Recording::accesses.
Result<std::optional<FaultRun>>
record_fault(Executor& executor, const Subject& subject, const FirstRun& first, Fault fault);
/// Sets Scenario::altered for the run with this fault, by repeating it with and without the fault.
Result<void> find_altered_files(
    Executor& executor, const Subject& subject, const FirstRun& first, const Fault& fault,
    Scenario& run);

/// False if the recording stores only to files that recovery empties unread, as SQLite does with
/// its shared memory.
bool stores_may_matter(const crash_model::Model& model, const FirstRun& first);

} // namespace promtact::powercut
