// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

namespace promtact::harness {

/// Whether raft_mutants, which does the work of `promtact mutants`, is beside this program.
bool mutants_built();

} // namespace promtact::harness
