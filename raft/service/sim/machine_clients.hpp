// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The clients of an application's state machine. They check their replies against its history.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "sim/machine.hpp"
#include "sim/oracles/machine_oracle.hpp"
#include "sim/users.hpp"

namespace promtact::service_sim {

class MachineClients {
  public:
    /// Lifetime: the arguments outlive it.
    MachineClients(
        World& world, std::deque<Machine>& machines, MachineOracle& oracle, const ErasedTest& test,
        std::uint64_t count);

    /// Draws request `number` and gives it to an idle client, if there is one.
    void request(std::uint64_t number, const std::function<bool(NodeId)>& runs);
    /// At the end of the run.
    void check_failed_commands() const;

    [[nodiscard]] sim::RequestsReport requests() const { return counts_.report(); }

  private:
    void on_command(std::uint64_t number, std::uint64_t began, const client::Reply& reply);

    World& world_;
    MachineOracle& oracle_;
    const ErasedTest& test_;
    std::vector<std::pair<NodeId, Caller*>> callers_{};
    std::vector<std::uint64_t> failed_{}; // commands
    std::size_t seen_ = 0;                // a client has seen the effect of so many commands
    RequestTally counts_{};
};

} // namespace promtact::service_sim
