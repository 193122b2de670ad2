// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A search of the POSIX model: record, run the controls, check crash states, explain failures.
#pragma once

#include <filesystem>
#include <set>
#include <string>

#include "cuts/sampler_internal.hpp"
#include "report/saved_case_internal.hpp"

namespace promtact::durability {

/// Fills in the report, and ends with the verdict of the model. With `real`, only a failure on one
/// of the plan's real file systems gives `fail`; it becomes the report's `failure`.
/// Requires: prepare_work_directory(); no rig exists
Step search(
    const Plan& plan, const RunOptions& options, OutsideLedger& ledger, bool real, Report& report);

/// False if the promise or an accepted cause allows some losses. A sampled cut cannot tell those
/// from the others.
bool any_loss_counts(const Plan& plan, const Report& report);

/// Looks for the cause of the report's failure, which a sampled cut or SIGKILL brought about, among
/// the states that lose nothing or an operation on a file like one of `changed`. Adds what it
/// finds. Errors: invalid_argument for a stray line of the writer. Requires: the same
Result<void> explain_failure(
    const Plan& plan, const RunOptions& options, OutsideLedger& ledger,
    const std::set<std::string>& changed, Report& report);

/// Tests a saved state of the model again. Requires: prepare_work_directory()
Step recheck_state(
    const Plan& plan, const std::filesystem::path& directory, const SavedCase& saved,
    const RunOptions& options, OutsideLedger& ledger, Report& report);

} // namespace promtact::durability
