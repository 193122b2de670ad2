// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Network faults given by flags: on one link without a scenario, and as changes to a running link
// or cluster. docs/chaos/link.md describes them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::chaos {

class Invoker;

/// Values as typed, by the flag's name without dashes: {"delay", "25ms"}. "cut" and "reject" have
/// none.
using FaultFlags = std::map<std::string, std::string>;

/// One link between two new namespaces.
struct LinkOptions {
    FaultFlags faults{};
    bool loopback = false; // the command's loopback traffic meets the faults too
    std::uint64_t seed = 0;
    std::vector<std::string> command{};
    std::function<void(const std::string&)> progress = [](const std::string&) {};
    /// The signal that has interrupted the run, or 0. The command gets it, and time to tear down.
    std::function<int()> signal = [] { return 0; };
    const Invoker* invoker = nullptr; // runs the command; null: we do
};

/// Holds the link until the command exits or, without one, until an interrupt. Returns the exit
/// code, or 1 if it succeeded although a fault met no packet. Errors: invalid_argument naming the
/// flag; denied; unsupported
Result<int> run_link(const LinkOptions& options);

/// The scenario of a search on a private localhost, from the flags "forward" and "port".
/// Errors: invalid_argument naming a bad flag, or any other
Result<std::string> loopback_scenario(FaultFlags flags);

/// Returns, once the change is in force, the network faults that the run then has. `run` is the
/// runner's process id, or 0 for the run that the caller is inside.
/// Errors: not_found (the run); refused (another user's); invalid_argument, unsupported or busy,
/// and nothing has changed; timeout, and the outcome is unknown
Result<std::string> set_faults(std::uint64_t run, const FaultFlags& flags);
/// Like set_faults(). The flags can only narrow which faults end.
Result<std::string> heal_faults(std::uint64_t run, const FaultFlags& flags);
/// Tells the run that the caller is inside where faults at its requests begin or end. It does
/// nothing without such a run, so that a test runs anywhere. Errors: refused, timeout
Result<void> mark_faults(bool begin);
/// The network namespace at the far end of a link. Errors: as set_faults()
Result<UniqueFd> open_peer(std::uint64_t run);

} // namespace promtact::chaos
