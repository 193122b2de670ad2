// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// S12, S13, S14: configurations, and snapshots that carry one.
#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/raft/configuration_entry.hpp>

#include "ghost.hpp"
#include "ghost_internal.hpp"
#include "quorums.hpp"

namespace promtact::raft_sim {
namespace {

raft::Configuration decoded(std::span<const std::byte> data) {
    auto entry = raft::decode_configuration_entry(data);
    return entry ? std::move(entry).value().configuration : raft::Configuration{};
}

/// Who votes and who learns once the configuration is joint no more.
struct Aim {
    std::set<raft::NodeId> voters{};
    std::set<raft::NodeId> learners{};
    friend bool operator==(const Aim&, const Aim&) = default;
};
Aim aim_of(const raft::Configuration& members) {
    Aim aim{
        .voters = {members.voters.begin(), members.voters.end()},
        .learners = {members.learners.begin(), members.learners.end()}};
    aim.learners.insert(members.learners_next.begin(), members.learners_next.end());
    return aim;
}

} // namespace

/// The fold of what the disk holds.
void Ghost::reset_configurations(const raft::Core& core) {
    const raft::Image& disk = disk_of(core.id());
    Life& mine = life(core.id());
    mine.configurations = {{disk.snapshot.index, disk.snapshot.configuration}};
    for (auto entry = disk.entries.upper_bound(disk.snapshot.index); entry != disk.entries.end();
         ++entry) {
        if (entry->second.kind == raft::EntryKind::configuration)
            mine.configurations.push_back({entry->first, decoded(entry->second.data)});
    }
    mine.configurations_new = true;
}

/// Entries from here on are replaced.
void Ghost::cut_configurations(Life& life, raft::Index first) {
    auto& all = life.configurations;
    while (all.size() > 1 && all.back().index >= first) {
        all.pop_back();
        life.configurations_new = true;
    }
}

void Ghost::on_change(
    const raft::Core& core, const raft::Configuration& before,
    const raft::ConfigurationChange& change) {
    Aim asked = aim_of(before);
    for (const raft::ConfigurationStep& step : change.steps) {
        if (step.kind == raft::StepKind::update) continue;
        asked.voters.erase(step.member);
        asked.learners.erase(step.member);
        if (step.kind == raft::StepKind::add_voter) asked.voters.insert(step.member);
        if (step.kind == raft::StepKind::add_learner) asked.learners.insert(step.member);
    }
    const raft::Configuration& after = core.configuration();
    const bool by_itself = change.transition == raft::Transition::joint_implicit;
    const bool joint = by_itself || change.transition == raft::Transition::joint_explicit;
    const bool as_asked = !joint || (after.is_joint() && after.auto_leave == by_itself);
    if (asked != aim_of(after) || !as_asked) {
        breaks(
            "members become what was asked", to_string(before) + " becomes " + to_string(after),
            "change");
    }
    look_at_who_is_ready(core, before);
}

/// Nobody votes who lacks much, and those who vote from now on answer.
void Ghost::look_at_who_is_ready(const raft::Core& core, const raft::Configuration& before) {
    const raft::Configuration& after = core.configuration();
    const Life& mine = life(core.id());
    for (const raft::NodeId id : after.voters) {
        if (!before.is_learner(id) || !is_known(id) || before_loss_.contains(id)) continue;
        if (disk_of(id).hard.term > core.term()) continue; // another leader may have cut its log
        const raft::Index has = last_on(disk_of(id));
        if (has + settings_.raft.promotion_lag_max + 1 >= core.log().last()) continue;
        breaks(
            "members become what was asked",
            who(id) + " becomes a voter and lacks " + number(core.log().last() - has) + " entries",
            "not ready");
    }
    const bool answers = is_quorum(after, [&](raft::NodeId voter) {
        return voter == core.id() ||
               (is_known(voter) && mine.answered[voter] &&
                mine.ticks - mine.replied_at[voter] <= settings_.raft.election_ticks);
    });
    if (answers) return;
    breaks(
        "members become what was asked",
        to_string(after) + " decides from now on, and no quorum of it has answered", "silent");
}

/// S12: a leader changes what is committed only, and so that old and new quorums meet.
void Ghost::look_at_change(const raft::Core& core, const raft::Entry& entry) {
    Life& mine = life(core.id());
    const Version before = mine.configurations.back();
    const Version after{entry.index, decoded(entry.data)};
    mine.configurations.push_back(after);
    mine.configurations_new = true;
    if (core.role() != raft::Role::leader || entry.term != core.term()) return;
    if (before.index > core.commit()) {
        breaks(
            "one change at a time",
            who(core.id()) + " changes at " + number(entry.index) + " what is not committed at " +
                number(before.index),
            "uncommitted");
    }
    if (!before.value.voters.empty() && !quorums_intersect(before.value, after.value)) {
        breaks(
            "configurations that may act intersect",
            to_string(before.value) + " becomes " + to_string(after.value), "neighbours");
    }
    if (after.value.is_joint()) see(Sight::joint_entered);
    if (before.value.is_joint() && !after.value.is_joint()) {
        see(Sight::joint_left);
        if (aim_of(before.value) != aim_of(after.value)) {
            breaks(
                "members become what was asked",
                to_string(before.value) + " is left as " + to_string(after.value), "left");
        }
    }
    for (const raft::NodeId id : after.value.learners)
        if (!before.value.contains(id)) see(Sight::learner_added);
    for (const raft::NodeId id : after.value.voters)
        if (before.value.is_learner(id)) see(Sight::learner_promoted);
    for (const auto* voters : {&before.value.voters, &before.value.outgoing}) {
        for (const raft::NodeId id : *voters)
            if (!after.value.contains(id)) see(Sight::member_removed);
    }
}

/// S13: the configuration in force is the last of snapshot and log. A member that has stopped keeps
/// entries to itself that it will never write.
void Ghost::on_taken(const raft::Core& core) {
    if (core.fault() != raft::Fault::none) return;
    Life& mine = life(core.id());
    const Version& last = mine.configurations.back();
    const bool same_place = core.configuration_index() == last.index;
    if (same_place && !mine.configurations_new) return;
    mine.configurations_new = false;
    configurations_differ_ =
        std::any_of(members_->begin(), members_->end(), [&core](const Member& member) {
            return member.core().configuration() != core.configuration();
        });
    if (same_place && core.configuration() == last.value) {
        if (!last.value.voters.empty()) look_at_who_may_act(core);
        return;
    }
    breaks(
        "the configuration is that of the log",
        who(core.id()) + " has " + to_string(core.configuration()) + " of entry " +
            number(core.configuration_index()) + ", its log says " + to_string(last.value) +
            " of entry " + number(last.index),
        "fold");
}

/// Whether its configuration would let the member lead: as a leader it has, or as a candidate it
/// could find, a quorum that has promised nothing to anybody newer.
bool Ghost::can_act(const raft::Core& core) const {
    if (core.configuration().voters.empty()) return false;
    const bool leads = core.role() == raft::Role::leader;
    return is_quorum(core.configuration(), [&](raft::NodeId voter) {
        if (!is_known(voter)) return false;
        const raft::Image& disk = disk_of(voter);
        if (disk.hard.possible_loss && before_loss_.contains(voter)) return false; // a weak vote
        if (voter == core.id()) return true;
        if (leads && disk.hard.term <= core.term()) return true;
        const raft::Term last_term = last_term_on(disk);
        if (core.log().last_term() != last_term) return core.log().last_term() > last_term;
        return core.log().last() >= last_on(disk);
    });
}

/// S12: no two configurations without a common quorum member can both act, now or later.
void Ghost::look_at_who_may_act(const raft::Core& core) {
    if (!configurations_differ_) return;
    bool asked = false; // only where somebody has another one
    for (const Member& member : *members_) {
        const raft::Core& other = member.core();
        if (other.configuration() == core.configuration()) continue;
        if (quorums_intersect(core.configuration(), other.configuration())) continue;
        if (!asked && !can_act(core)) return;
        asked = true;
        if (!can_act(other)) continue;
        breaks(
            "configurations that may act intersect",
            who(core.id()) + " with " + to_string(core.configuration()) + " and " +
                who(other.id()) + " with " + to_string(other.configuration()),
            "both act");
    }
}

void Ghost::note_committed(const raft::Entry& entry) {
    configurations_[entry.index] = decoded(entry.data);
}

/// S14: a snapshot is of what is committed, with the configuration of its index.
void Ghost::on_snapshot(const raft::Core& core, const raft::SnapshotMeta& meta) {
    Life& mine = life(core.id());
    const Version* version = nullptr;
    for (const Version& one : mine.configurations)
        if (one.index <= meta.index) version = &one;
    if (meta.index > committed_ || meta.index > core.commit())
        breaks("snapshots are of what is committed", who(core.id()), "too new");
    if (meta.index < applied_.size() && applied_[meta.index].term != meta.term)
        breaks("snapshots are of what is committed", who(core.id()) + ": term", "term");
    if (version == nullptr || version->value != meta.configuration) {
        breaks(
            "snapshots are of what is committed",
            who(core.id()) + " at " + number(meta.index) + " with " + to_string(meta.configuration),
            "configuration");
    }
    // Older ones are asked for no longer.
    auto& all = mine.configurations;
    while (all.size() > 1 && all[1].index <= meta.index)
        all.erase(all.begin());
}

void Ghost::on_installed(const raft::Core& core, const raft::SnapshotMeta& meta) {
    Life& mine = life(core.id());
    const auto known = std::prev(configurations_.upper_bound(meta.index));
    if (meta.index > committed_ || known->second != meta.configuration) {
        breaks(
            "snapshots are of what is committed",
            who(core.id()) + " installs " + number(meta.index) + " with " +
                to_string(meta.configuration),
            "installed");
    }
    mine.configurations = {{meta.index, meta.configuration}};
    mine.configurations_new = true;
}

} // namespace promtact::raft_sim
