// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs a simulator command from a test of any framework.
#pragma once

#include <promtact/sim/sim_main.hpp>

namespace promtact::sim {

/// A command's exit code, and what it wrote to stdout and stderr.
struct Captured {
    int exit = 1;
    std::string output{};
};

/// Runs a command such as run_sweep in a child process. A crash gives exit code 1.
Captured run_captured(
    int (*command)(const Tool&, std::span<const std::string>), const Protocol& protocol,
    const std::vector<std::string>& arguments);

} // namespace promtact::sim
