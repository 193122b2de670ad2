// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Puts the program of a command line into a scenario, so that a saved failure names it too.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::chaos {

/// What follows `--`.
struct GivenProgram {
    std::vector<std::string> command{}; // runs in the working directory
    std::string maelstrom{};            // its Maelstrom workload, if the command line names one
    std::string consistency{};          // of that workload, likewise
};

/// Whether a command after `--` can only be meant as the scenario's nodes, and not as its workload.
bool wants_program(std::string_view text, bool search);

/// For a Maelstrom program that comes without a scenario.
std::string default_maelstrom_scenario(bool with_faults);

/// The scenario `text` of `file`, with the program as its nodes.
/// Errors: those of read_plan(), with the positions in `text`; invalid_argument for the workload
Result<std::string> scenario_with(
    const GivenProgram& program, std::string_view text, const std::filesystem::path& file);

} // namespace promtact::chaos
