// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a run of Raft should come by: a sentence for each feature of the core, looked for now and
// then until it was seen.
#pragma once

#include <vector>

#include <promtact/engine/progress.hpp>

#include "cluster.hpp"

namespace promtact::raft_sim {

class GoalWatch {
  public:
    /// Declares all of them.
    explicit GoalWatch(engine::Goals& goals);
    /// Looks for those that were not reached yet.
    void look(engine::Goals& goals, const Cluster& cluster);

  private:
    std::vector<std::size_t> missing_{};
    std::uint64_t looks_ = 0;
};

} // namespace promtact::raft_sim
