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

/// In a forked process: it ends with its parent. False when that has ended already.
bool end_with(int parent);

} // namespace promtact::sim
