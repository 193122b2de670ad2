// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stops and continues every process of a sandbox without any of them noticing that a child stopped.
// su, runuser and sudo stop themselves when they see that, which can be after the SIGCONT.
#pragma once

namespace promtact::sandbox {

/// Parents first. `keeper` is the pid of the sandbox's keeper. Returns true once all have stopped.
bool stop_process_tree(int keeper);
/// Children first.
void continue_process_tree(int keeper);
/// See Sandbox::interrupt().
void interrupt_program(int keeper, int signal);
/// Whether the program's process group has stopped to use the terminal. `program` is its pid in
/// our namespace.
bool awaits_terminal(int keeper, int program);

} // namespace promtact::sandbox
