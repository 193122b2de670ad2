// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A search of the POSIX model: record, run the controls, explore, and explain each failure.
#pragma once

#include <set>
#include <string>

#include "session_internal.hpp"

namespace promtact::powercut {

/// Adds what it finds and covers to the session. If it only `aims` the cuts that follow, their
/// controls count in place of its own. Requires: prepare_work_directory(); no rig exists
Step search(Session& session, bool aims);

/// Looks for the cause of the report's failure, which a sampled cut or SIGKILL brought about, among
/// the states that lose nothing or an operation on a file like one of `changed`. Adds what it
/// finds. Errors: invalid_argument for a stray line of the writer. Requires: the same
Result<void> explain_failure(Session& session, const std::set<std::string>& changed);

} // namespace promtact::powercut
