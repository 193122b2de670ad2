// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What must hold once every fault has ended and the cluster serves again. The clients stop, and the
// audit waits for the members to converge, backs each one up, restarts them all and looks again.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sim/admin.hpp"

namespace promtact::service_sim {

class Audit {
  public:
    /// The most that it takes.
    static constexpr std::uint64_t steps_max = 4 * recovery_steps;

    Audit(const World& world, Admin& admin, Users& users);

    /// Once per step, from the step in which it begins.
    void step();
    [[nodiscard]] bool begun() const { return phase_ != Phase::idle; }
    [[nodiscard]] bool complete() const { return phase_ == Phase::complete; }

  private:
    enum class Phase : std::uint8_t { idle, converge, back_up, restart, read_back, complete };

    /// These return what is still missing, or nothing.
    std::string convergence();
    std::string agreement(const wire::NodeStatus& node, const wire::NodeStatus& first) const;
    std::string housekeeping(Machine& machine, const wire::NodeStatus& node) const;
    std::string backups(std::size_t count);
    void advance();

    const World& world_;
    Admin& admin_;
    Users& users_;
    Draws draws_;
    Phase phase_ = Phase::idle;
    std::uint64_t began_ = 0; // the step in which the phase did
    bool awaits_compaction_;
    std::map<std::uint64_t, std::string> backed_up_{}; // digests by member
};

} // namespace promtact::service_sim
