// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The commands that run a sim::Node outside the simulator.
#pragma once

#include <span>
#include <string>

#include <promtact/sim/sim_main.hpp>

namespace promtact::sim {

int run_init(const Tool& tool, std::span<const std::string> arguments);
int run_serve(const Tool& tool, std::span<const std::string> arguments);
int run_client(const Tool& tool, std::span<const std::string> arguments);
int run_node(const Tool& tool, std::span<const std::string> arguments);

} // namespace promtact::sim
