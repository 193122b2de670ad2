// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A protocol may end its process or never come back, so what may do that runs in another one.
#pragma once

#include <string>

#include <promtact/sim/apart.hpp>

namespace promtact::sim {

/// How a process ended that did not end by itself. status: of waitpid(2)
std::string how_it_ended(int status);

/// Waits for a child and returns its waitpid(2) status.
int wait_for_exit(int child);

/// Flushes all streams, and forks a process that ends with this one. Returns as fork(2).
int fork_tied();

} // namespace promtact::sim
