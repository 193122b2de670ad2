// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Raft with each of its mistakes, as protocols of the simulator's commands.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include <promtact/sim/session.hpp>

namespace promtact::raft_mutants {

/// The name of Raft without a mistake.
inline constexpr std::string_view correct = "correct";

/// When a run that breaks a property is over.
enum class Until : std::uint8_t { broken, end };

/// Raft that makes mistake `number` (from 1; 0: none) from the start of each run on.
sim::Protocol protocol(unsigned number, Until until = Until::broken);

/// The correct one and all that can be switched on.
std::vector<sim::Protocol> protocols();

} // namespace promtact::raft_mutants
