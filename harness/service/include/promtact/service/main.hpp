// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The whole server program for a state machine. Link promtact::service_main.
//
//     int main(int argc, char** argv) {
//         return service::server_main(argc, argv, service::machine_type<Bank>("bank"));
//     }
#pragma once

#include <span>
#include <string>

#include <promtact/service/state_machine.hpp>

namespace promtact::service {

/// Runs one member until SIGTERM or SIGINT, with the flags and exit codes of `promtactd`. The flags
/// may follow the word `serve`, which is how `promtact cluster` starts a member. It sets signal
/// handlers, resource limits and the log sink. Requires: no other thread has started
int server_main(int argc, char** argv, const MachineType& machine);

/// The same as one command of a larger program. `command` is what the user types before the flags.
int run_server(
    const std::string& command, std::span<const std::string> flags, const MachineType& machine);

} // namespace promtact::service
