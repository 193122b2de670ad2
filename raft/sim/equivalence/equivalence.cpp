// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/equivalence/equivalence.hpp>

#include "cluster.hpp"

namespace promtact::raft_sim {
namespace {

/// Which committed entry differs; a committed entry never changes, so the last few are enough at
/// every step.
std::string committed_differs(const raft::Core& a, const raft::Core& b) {
    constexpr raft::Index looked_at = 16;
    const raft::Index commit = a.commit();
    const raft::Index before = commit > looked_at ? commit - looked_at : 0;
    for (raft::Index index = std::max(before, a.log().base()) + 1; index <= commit; ++index) {
        const raft::Entry first = a.log().at(index);
        const raft::Entry second = b.log().at(index);
        if (first.term != second.term || first.kind != second.kind ||
            !std::ranges::equal(first.data, second.data))
            return "committed entry " + std::to_string(index);
    }
    return {};
}

/// Which part of two members differs; nothing when none does.
std::string member_differs(const Member& a, const Member& b) {
    const raft::Core& x = a.core();
    const raft::Core& y = b.core();
    if (x.term() != y.term()) return "term";
    if (x.role() != y.role()) return "role";
    if (x.vote() != y.vote()) return "vote";
    if (x.commit() != y.commit()) return "commit";
    if (x.applied() != y.applied()) return "applied";
    if (x.log().base() != y.log().base()) return "base";
    if (x.log().last() != y.log().last()) return "last entry";
    if (digest(x.configuration()) != digest(y.configuration())) return "configuration";
    if (x.fingerprint() != y.fingerprint()) return "state";
    if (a.machine().digest() != b.machine().digest()) return "applied state";
    return committed_differs(x, y);
}

std::string clusters_differ(const Cluster& a, const Cluster& b) {
    for (const NodeId id : a.nodes()) {
        const std::string part = member_differs(a.at(id), b.at(id));
        if (!part.empty())
            return "node " + std::to_string(id.value()) + ": the " + part + " differs";
    }
    return {};
}

/// The members 4 and 5 leave together, and come back together.
raft::ConfigurationChange leave_or_return(const raft::Core& leader) {
    const bool all = leader.configuration().is_voter(5);
    const raft::StepKind kind = all ? raft::StepKind::remove : raft::StepKind::add_voter;
    return {
        .transition = raft::Transition::joint_implicit,
        .steps = {{.kind = kind, .member = 4}, {.kind = kind, .member = 5}}};
}

/// A put by whoever takes itself for the leader, and where the campaign wants it a change.
void poke(Cluster& cluster, const Campaign& campaign, std::uint64_t step) {
    for (const NodeId id : std::as_const(cluster).nodes()) {
        Member& member = cluster.at(id);
        if (member.core().role() != raft::Role::leader) continue;
        member.propose(step);
        if (campaign.changes_every > 0 && step % campaign.changes_every == 0)
            static_cast<void>(member.change(leave_or_return(member.core())));
    }
}

void add(const Cluster& cluster, Agreement& agreement) {
    agreement.runs += 1;
    agreement.committed += cluster.ghost().committed();
    raft::Index base = 0;
    raft::Index configuration = 0;
    for (const Member& member : cluster.members()) {
        agreement.leaders +=
            member.core().counters().leaderships + member.counters_before().leaderships;
        base = std::max(base, member.core().log().base());
        configuration = std::max(configuration, member.core().configuration_index());
    }
    agreement.compacted += base > 0 ? 1 : 0;
    agreement.reconfigured += configuration > 0 ? 1 : 0;
}

} // namespace

std::vector<Campaign> campaigns() {
    return {
        {.shape = {.name = "quiet", .nodes = 3, .steps = 400}},
        {.shape = {.name = "lossy", .drop_ppm = 75'000, .max_delay = 5}},
        {.shape =
             {.name = "sweep",
              .steps = 600,
              .drop_ppm = 50'000,
              .max_delay = 5,
              .restart_every = 101}},
        {.shape =
             {.name = "restart storm", .drop_ppm = 60'000, .max_delay = 5, .restart_every = 37}},
        {.shape =
             {.name = "delay only", .nodes = 7, .steps = 300, .max_delay = 9, .restart_every = 71}},
        {.shape =
             {.name = "compaction",
              .steps = 800,
              .drop_ppm = 35'000,
              .max_delay = 4,
              .restart_every = 97},
         .snapshot_every = 4},
        {.shape =
             {.name = "membership",
              .steps = 950,
              .drop_ppm = 25'000,
              .max_delay = 4,
              .restart_every = 211},
         .changes_every = 65},
    };
}

std::optional<std::string> first_difference(
    const Campaign& campaign, std::uint64_t seed, std::uint64_t other, Agreement& agreement) {
    Settings settings{.nodes = campaign.shape.nodes, .voters = campaign.shape.nodes, .seed = seed};
    settings.snapshot_every = campaign.snapshot_every;
    settings.raft.trailing_entries = 2;
    Cluster fast(settings);
    Cluster slow(settings);
    const auto poked = [&campaign](Cluster& cluster, std::uint64_t step) {
        poke(cluster, campaign, step);
    };
    auto difference = engine::testing::first_difference(
        campaign.shape, seed, other, fast, slow, poked, clusters_differ, agreement.delivered);
    if (!difference) add(fast, agreement);
    if (!difference && fast.ghost().found()) difference = fast.ghost().found()->property;
    return difference;
}

std::string vacuous(const Campaign& campaign, const Agreement& agreement) {
    const auto little = [&](std::string_view what, std::uint64_t count, std::uint64_t least) {
        return count >= least
                   ? std::string()
                   : std::string(campaign.shape.name) + ": " + std::to_string(count) + " " +
                         std::string(what) + " in " + std::to_string(agreement.runs) + " runs";
    };
    std::string text = little("deliveries", agreement.delivered, agreement.runs * 100);
    if (text.empty()) text = little("leaders", agreement.leaders, agreement.runs);
    if (text.empty()) text = little("committed entries", agreement.committed, agreement.runs * 2);
    if (text.empty() && campaign.snapshot_every < 64)
        text = little("compacted logs", agreement.compacted, agreement.runs / 2);
    if (text.empty() && campaign.changes_every > 0)
        text = little("changed configurations", agreement.reconfigured, agreement.runs / 2);
    return text;
}

} // namespace promtact::raft_sim
