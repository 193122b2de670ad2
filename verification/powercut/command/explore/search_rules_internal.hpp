// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// When a search stops, and its verdict, as pure functions. `real` is that of search().
#pragma once

#include "trial/first_run_internal.hpp"

namespace promtact::durability {

/// How far the checking of states has come.
struct Coverage {
    std::uint64_t checked = 0;
    std::chrono::nanoseconds elapsed{};
    bool urgent = false; // these three have been tried once; see Schedule
    bool essential = false;
    bool every_group = false;
    bool syncs_left = false; // that have not been made to fail
    std::uint64_t syncs_failed = 0;
    std::uint64_t budget = 400; // see state_budget()
};

/// The unit of the default budgets, in states. A busy host takes longer, and checks as many.
std::uint64_t state_budget(std::chrono::microseconds check_cpu);

/// How much longer than 5 s a slow writer is recorded at this load average. Otherwise a busy host
/// would check as many states as an idle one, but only of the writer's first few lines.
std::chrono::seconds recording_grace(std::uint64_t load, std::uint64_t cores);
/// How many runs get an I/O error.
std::uint64_t error_budget(const Plan& plan, std::uint64_t states);

enum class Next : std::uint8_t { check_states, fail_syncs, stop };
Next next_step(const Plan& plan, bool real, const Coverage& coverage);

/// The confirmed causes that do at least this harm.
std::size_t confirmed_causes(const Report& report, Harm harm = Harm::leftover);
bool has_failed(bool real, const Report& report);
/// Whether the failures found so far end the search. `repeats` counts those that turned out to have
/// a known cause.
bool is_settled(
    const Plan& plan, bool real, const Report& report, std::uint64_t repeats,
    const Coverage& coverage);

/// `cut` is the outcome of the report's failure, and `doubt` is that of FirstRun.
Conclusion search_verdict(
    const Plan& plan, bool real, const Report& report, const Outcome& cut,
    const std::optional<Conclusion>& doubt, const Coverage& coverage);

} // namespace promtact::durability
