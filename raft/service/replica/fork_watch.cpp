// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/fork_watch.hpp"

#include <algorithm>
#include <tuple>

#include <promtact/base/assert.hpp>
#include <promtact/base/trace_hash.hpp>
#include <promtact/raft/configuration_entry.hpp>
#include <promtact/raft/quorum.hpp>

namespace promtact::service {

void ForkWatch::start(const raft::Recovered& recovered, raft::Index committed) {
    PROMTACT_ASSERT(state_.machine->applied() == recovered.snapshot.index);
    members_ = recovered.snapshot.configuration;
    recovered_ = state_.lineage;
    recovered_end_ = committed;
    for (const raft::Entries& run : recovered.entries) {
        for (const raft::Entry& entry : run) {
            if (entry.index > recovered.snapshot.index && entry.index <= committed)
                extend_lineage(recovered_, entry);
        }
    }
}

Result<void> ForkWatch::on_configuration(const raft::Entry& entry) {
    PROMTACT_TRY_ASSIGN(const auto decoded, raft::decode_configuration_entry(entry.data));
    members_ = decoded.configuration;
    return {};
}

void ForkWatch::hear(raft::NodeId id, const wire::Report& report, raft::LogPosition committed) {
    PROMTACT_ASSERT(report.standing.has_value());
    Peer& peer = peers_[id] = {.standing = *report.standing};
    const auto own = std::ranges::find(report.sightings, id, &wire::Sighting::member);
    if (own != report.sightings.end()) peer.committed = own->committed;
    peer.forked = contradict({lineage(), committed}, {report.terms, peer.committed});
    verdict_ = decide();
}

bool ForkWatch::forked(raft::NodeId id) const {
    const auto peer = peers_.find(id);
    return peer != peers_.end() && peer->second.forked;
}

const Lineage& ForkWatch::lineage() const {
    return state_.machine->applied() < recovered_end_ ? recovered_ : state_.lineage;
}

/// A member only ever moves on from learner (1) to voter (2) to removed (3), so the sum rises with
/// each change. Unlike the index of the last change, it follows from the snapshots of any release.
wire::Standing ForkWatch::standing() const {
    wire::Standing ours{.membership = members_of(members_).size() + members_.voters.size()};
    for (const auto& [id, address] : state_.addresses)
        if (!members_.contains(id)) ours.membership += 3;
    TraceHash hash;
    for (const raft::NodeId voter : members_.voters)
        hash.add<1>({{voter}});
    ours.voters = hash.value().low;
    return ours;
}

/// If both sides have made equally many changes, the hash picks the same winner everywhere.
bool ForkWatch::has_later_membership(const wire::Standing& theirs) const {
    if (members_.voters.empty()) return false; // we are still joining
    const wire::Standing ours = standing();
    return !theirs.diverged && theirs.voters != ours.voters &&
           std::tie(theirs.membership, theirs.voters) > std::tie(ours.membership, ours.voters);
}

/// A later membership alone does not end this history for good, or a single forgotten host could
/// condemn a cluster that was restored on purpose. Such a host soon finds itself outvoted.
ForkWatch::Verdict ForkWatch::decide() const {
    const raft::Configuration& members = core_.configuration();
    if (!members.voters.empty() &&
        !raft::has_quorum(members, [this](raft::NodeId voter) { return !forked(voter); })) {
        return Verdict::outvoted;
    }
    Verdict verdict = Verdict::clear;
    for (const auto& [id, peer] : peers_) {
        if (!peer.forked || !has_later_membership(peer.standing)) continue;
        if (peer.standing.ready) return Verdict::superseded;
        verdict = Verdict::contested;
    }
    return verdict;
}

} // namespace promtact::service
