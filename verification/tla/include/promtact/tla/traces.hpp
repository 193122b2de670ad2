// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Simulated runs of the Raft core, in the form that verification/tla/RaftTrace.tla reads.
#pragma once

#include <cstdint>
#include <string>

#include <promtact/base/result.hpp>

namespace promtact::tla {

/// One line of JSON for each of `runs` consecutive seeds. The same seed gives the same line.
/// Errors: corrupt if a node cannot restart or the engine stops a run.
Result<std::string> export_traces(std::uint64_t first_seed, std::uint64_t runs);

} // namespace promtact::tla
