// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "cluster.hpp"

#include <algorithm>

namespace promtact::raft_sim {

/// A client does not know who leads for certain: everybody who takes itself for the leader is
/// asked.
void Cluster::propose(std::uint64_t number, const std::function<bool(NodeId)>& up) {
    bool asked = false;
    for (const NodeId id : ids_) {
        if (!up(id) || at(id).core().role() != raft::Role::leader) continue;
        at(id).propose(number);
        asked = true;
    }
    if (!asked) ++unled_;
}

sim::RequestsReport Cluster::requests() const {
    sim::RequestsReport report;
    report.asked = unled_;
    if (unled_ > 0)
        report.failed.push_back({std::string(to_string(raft::Failure::no_leader)), unled_});
    for (const Member& member : members_)
        member.requests().add_to(report);
    std::ranges::sort(report.failed, {}, &sim::RequestsReport::Reason::word);
    return report;
}

} // namespace promtact::raft_sim
