// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What clients of the simulator ask, as commands of the replicated map.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include <promtact/engine/client.hpp>
#include <promtact/kv/command.hpp>

namespace promtact::raft_sim {

std::string key_of(const engine::ClientOperation& operation);
std::vector<std::byte> encoded(const kv::Command& command);
/// Requires: it is no read
std::vector<std::byte> command_of(const engine::ClientOperation& operation, kv::LogTime time = 0);

} // namespace promtact::raft_sim
