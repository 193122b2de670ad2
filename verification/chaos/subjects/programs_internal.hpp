// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <vector>

#include <netinet/in.h>

#include <promtact/raft/ids.hpp>

#include "bug_internal.hpp"

namespace promtact::subject {

/// Runs node `id` of the 3 `members` in the working directory. Returns only with an error.
Result<void> run_server(raft::NodeId id, const std::vector<in_addr>& members, Bug bug);

/// Speaks the client protocol of `promtact chaos` until standard input ends.
Result<void> run_client(in_addr server);

} // namespace promtact::subject
