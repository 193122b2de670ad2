// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Snapshots of every machine's volumes from drawn moments of a run, and drawn ways to restore them.
// It knows from what it restored, not from the servers, what may still be expected of the cluster.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "sim/admin.hpp"

namespace promtact::service_sim {

class Archive {
  public:
    /// What holds for the data of all machines together. Each implies the ones before it.
    enum class Promise : std::uint8_t {
        none,
        agreement, // the logs are intact and from one moment of one history
        service,   // and no member.json knows of a later member to wait for
    };

    /// Lifetime: the arguments outlive it.
    Archive(const World& world, std::deque<Machine>& machines, const Admin& admin, Draws& draws)
        : world_(world), machines_(machines), admin_(admin), draws_(draws) {}

    /// Adds the present moment.
    void record();
    /// Returns the machines that it has killed and changed. Requires: record() in this step
    std::vector<Machine*> restore();
    [[nodiscard]] Promise promise() const { return promise_; }

  private:
    struct Copy {
        service::ServerOptions unit{};
        Drive::Image volumes{};
        std::map<std::string, std::string> files{};
    };
    struct Moment {
        std::uint64_t step = 0;
        Promise promise = Promise::none;
        std::map<std::uint64_t, NodeId> members{}; // empty during a change
        std::map<NodeId, Copy> copies{};
    };

    const Moment& draw_moment();
    std::vector<Machine*> restore_all();
    std::vector<Machine*> restore_some(unsigned parts);
    /// False if the moment has no copy that fits. Only a whole machine can become another member.
    static bool put_back(Machine& machine, const Moment& moment, unsigned parts);

    const World& world_;
    std::deque<Machine>& machines_;
    const Admin& admin_;
    Draws& draws_;
    std::vector<Moment> moments_{}; // also of histories that were given up
    std::uint64_t generation_ = 0;
    Promise promise_ = Promise::none;
};

} // namespace promtact::service_sim
