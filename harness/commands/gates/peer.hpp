// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of `promtact gates` that involve a second host.
#pragma once

#include <span>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/gates/runner.hpp>

namespace promtact::harness {

struct PeerFlags {
    std::vector<std::string> addresses{};
    std::vector<std::string> tokens{};

    void add_to(FlagSet& flags);
    /// Pairs the addresses with the tokens, which default to PROMTACT_TOKEN.
    /// Errors: invalid_argument, naming the flag
    [[nodiscard]] Result<std::vector<gates::Peer>> peers() const;
    /// Gives the peers to the run, selects the gates that use them, and takes the tokens out of the
    /// recorded command. Errors: invalid_argument
    Result<void> apply_to(gates::RunnerConfig& config, bool network_only) const;
};

int run_gates_listen(std::span<const std::string> arguments);
int run_gates_plug_pull(std::span<const std::string> arguments);

} // namespace promtact::harness
