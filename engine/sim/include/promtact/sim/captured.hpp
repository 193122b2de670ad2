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

/// The same from a test that its program runs alone when given the argument `selection`. The
/// commands that a report prints then name this program, as in
/// `unit SELECTION --promtact=1 replay FILE`, where the number counts the test's calls. In a
/// program that was started so, that call runs the command in this process and exits.
Captured run_captured_in_test(
    int (*command)(const Tool&, std::span<const std::string>), const Protocol& protocol,
    const std::vector<std::string>& arguments, const std::string& selection);

} // namespace promtact::sim
