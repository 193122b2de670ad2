// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The commands that a run of the gates prints and stores. They repeat the user's own flags, and
// work from any directory.
#pragma once

#include <span>
#include <string>

#include <promtact/gates/runner.hpp>

namespace promtact::harness {

struct RepeatCommands {
    std::string host{};  // tests the host, with all that a verdict needs, and no peer
    std::string paths{}; // the whole run; its token comes from PROMTACT_TOKEN
    std::string root{};  // the run without its peers, for sudo, which has its own PATH and HOME
};

/// arguments: those after "gates run". named: the gates among them.
/// Requires: the configuration's folders are chosen
RepeatCommands repeat_commands(
    std::span<const std::string> arguments, std::span<const std::string> named,
    const gates::RunnerConfig& config);

} // namespace promtact::harness
