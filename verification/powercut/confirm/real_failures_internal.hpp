// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Brings what replays show into the report. Where the plan needs one, the worst is its `failure`.
#pragma once

#include <functional>
#include <vector>

#include <promtact/crash_model/cause.hpp>

#include "session_internal.hpp"
#include "trial/subject_internal.hpp"

namespace promtact::powercut {

/// Tries the cause on each real file system, and notes the results in `finding`. Returns what those
/// lost when the program failed on them in another way. A hang that they repeat gets `usual_limit`.
Result<std::vector<FailingState>> confirm_cause(
    Session& session, const Subject& subject, const FailingState& failing,
    const crash_model::Cause& cause, Finding& finding, std::chrono::nanoseconds usual_limit);
/// The model is only sampled, and is not the file system. These cuts do not depend on it.
Step cut_after_rare_operations(
    Session& session, const Subject& subject, const Scenario& scenario,
    const std::function<Step(const FailingState&)>& explain);
/// The confirmed causes that do at least this harm.
std::size_t confirmed_causes(const Report& report, Harm harm = Harm::leftover);

} // namespace promtact::powercut
