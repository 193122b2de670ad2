// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Ends a run by restoring any members or volumes to any earlier moment, several times over. That
// can lose acknowledged writes, so the clients stop first and other properties apply.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "archive.hpp"

namespace promtact::service_sim {

class Rewind {
  public:
    /// The most that so many rounds take, with the wait for the clients.
    static constexpr std::uint64_t steps_max(std::uint64_t rounds) {
        return rounds == 0 ? 0 : (2 + 3 * rounds) * recovery_steps;
    }

    /// Lifetime: the arguments outlive it.
    Rewind(World& world, std::deque<Machine>& machines, const Admin& admin, const Users& users)
        : world_(world), machines_(machines), admin_(admin), users_(users),
          draws_(world.seed, Draws::Stream::rewind), archive_(world, machines, admin, draws_) {}

    /// Once per step of the whole run.
    void record();
    /// Once per step, from the step in which it begins.
    void step();
    [[nodiscard]] bool begun() const { return phase_ != Phase::idle; }
    [[nodiscard]] bool complete() const { return phase_ == Phase::complete; }

  private:
    enum class Phase : std::uint8_t {
        idle,
        drain,   // the clients' last requests
        apart,   // some machines are down or cut off
        settle,  // all run and can connect
        observe, // the properties must hold
        complete
    };
    struct Acknowledgement {
        Machine* server = nullptr;
        std::uint64_t index = 0;
    };

    void enter(Phase phase, std::uint64_t steps);
    void begin_round();
    void end_round();
    void use(Machine& machine);
    void on_acknowledged(const Acknowledgement& before, const Acknowledgement& write);
    [[nodiscard]] bool linked(Machine& from, const Machine& to) const;
    void accept_named_loss();
    void check_members();
    void check_advice();
    void follow_advice();

    World& world_;
    std::deque<Machine>& machines_;
    const Admin& admin_;
    const Users& users_;
    Draws draws_;
    Archive archive_;
    Phase phase_ = Phase::idle;
    std::uint64_t until_ = 0; // step
    std::uint64_t rounds_ = 0;
    std::uint64_t use_every_ = 1; // steps, on average
    Acknowledgement latest_{};    // with the highest index in this phase
};

} // namespace promtact::service_sim
