// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Turns a failed assertion, a fatal signal or an exit of the protocol into an ordinary failure.
#pragma once

#include <promtact/sim/recording.hpp>

namespace promtact::sim {

/// The same protocol, but each run is first tried in a child process. If the child dies, the run
/// stops at that step with the verdict `error`, so it can be recorded, shrunk and viewed. This
/// costs a fork and a second execution per run.
/// Requires: no other thread is running; a FateEditor given to a run only reads the fates.
Protocol isolated(Protocol protocol);

/// Whether the run ended its process.
bool is_crash(const Outcome& outcome);

} // namespace promtact::sim
