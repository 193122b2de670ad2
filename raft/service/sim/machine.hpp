// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One simulated machine: its disk, its sockets, a supervised server and some client programs.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "sim/caller.hpp"
#include "sim/process.hpp"
#include "sim/sim_host.hpp"

namespace promtact::service_sim {

class Machine {
  public:
    Machine(const World& world, NodeId id)
        : world_(world), id_(id), host_(world, id), sockets_(id) {}

    /// What the supervisor starts, and starts again whenever it has ended.
    std::optional<service::ServerOptions> unit{};
    /// Its data was wiped after it had started as this unit.
    bool wiped = false;

    /// Once per step of its clock.
    void step();
    /// Lets the server and the clients act on what has arrived.
    void run();
    void lose_power();
    /// SIGKILL, which keeps what the disk has not synced yet. The restart comes after `steps`.
    void kill(std::uint64_t steps);
    /// SIGTERM.
    void terminate();

    Caller& add_caller(const client::Options& options, Caller::Habits habits = {}) {
        return callers_.emplace_back(world_, sockets_, host_, options, habits);
    }
    [[nodiscard]] NodeId id() const { return id_; }
    [[nodiscard]] SimHost& host() { return host_; }
    [[nodiscard]] Sockets& sockets() { return sockets_; }
    /// nullptr unless the server runs and has reported.
    [[nodiscard]] const wire::NodeStatus* status() const {
        return process_ && process_->status().id != 0 ? &process_->status() : nullptr;
    }
    [[nodiscard]] std::string describe() const;

  private:
    void on_exit(const Result<void>& result);

    const World& world_;
    NodeId id_;
    SimHost host_;
    Sockets sockets_;
    std::deque<Caller> callers_{};
    std::optional<Process> process_{};
    std::uint64_t start_in_ = 0; // steps
    std::string last_error_{};
};

/// The machine whose server is writing to the log, for the prefix of its lines.
NodeId running_machine();

} // namespace promtact::service_sim
