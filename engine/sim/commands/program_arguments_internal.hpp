// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `-- COMMAND...` at the end of a command line: a node program takes the place of the protocols.
#pragma once

#include <span>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/sim/sim_main.hpp>

#include "program/program_internal.hpp"

namespace promtact::sim {

class ProgramArguments {
  public:
    explicit ProgramArguments(std::span<const std::string> arguments);

    /// The words that are not the program's.
    [[nodiscard]] std::span<const std::string> own() const { return own_; }
    /// The program's words; empty if none is given.
    [[nodiscard]] std::span<const std::string> command() const { return options_.argv; }
    [[nodiscard]] bool given() const { return !options_.argv.empty(); }
    /// one_run: the command shows a single run, and so can show its log
    void define(harness::FlagSet& set, bool one_run = false);
    /// After parsing. The tool with the program as its only protocol, or as it is if none is given.
    /// protocol: the value of --protocol, which becomes the program's name
    /// Errors: flags that do not go together; those of program::protocol_of()
    Result<Tool> tool(const Tool& built_in, std::string* protocol = nullptr) const;

  private:
    std::vector<std::string> own_{};
    program::Options options_{};
};

} // namespace promtact::sim
