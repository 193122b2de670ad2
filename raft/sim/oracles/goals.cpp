// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "goals.hpp"

#include <algorithm>
#include <functional>
#include <string_view>

namespace promtact::raft_sim {
namespace {

using raft::Counters;
using Tally = Member::Tally;

/// Seen by the ghost, counted by a core or by what is around it; one of them.
struct GoalRow {
    std::string_view sentence{};
    bool seldom = true;
    std::optional<Sight> sight{};
    std::uint64_t Counters::*counter = nullptr;
    std::uint64_t Tally::*tally = nullptr;
    std::function<bool(const Member&)> holds{};
};

bool trails(const Member& member) {
    const raft::Core& core = member.core();
    return core.log().base() > 0 && core.log().base() < core.snapshot().index;
}
template <raft::Drop Why>
bool dropped(const Member& member) {
    return member.core().counters().dropped_for(Why) > 0;
}
/// Any other would have stood for election before.
bool lets_others_stand(const Member& member) {
    const raft::Core& core = member.core();
    return core.role() == raft::Role::follower &&
           core.elapsed() >= 2 * std::uint64_t{core.options().election_ticks};
}
bool learns(const Member& member) {
    return member.core().configuration().is_learner(member.core().id()) &&
           member.core().applied() > 0;
}

const std::vector<GoalRow>& goal_rows() {
    static const std::vector<GoalRow> all{
        {.sentence = "a leader is elected", .seldom = false, .sight = Sight::elected},
        {.sentence = "a command is committed", .seldom = false, .sight = Sight::committed},
        {.sentence = "several entries travel in one message", .sight = Sight::batched},
        {.sentence = "an append follows another before it is answered", .sight = Sight::pipelined},
        {.sentence = "a window of messages under way is full", .sight = Sight::window_full},
        {.sentence = "a follower is probed", .sight = Sight::probe},
        {.sentence = "a follower is replicated to", .sight = Sight::replicate},
        {.sentence = "a follower is sent a snapshot", .sight = Sight::snapshot_state},
        {.sentence = "a refusal skips entries by its hint", .sight = Sight::hint},
        {.sentence = "an append is refused", .counter = &Counters::appends_refused},
        {.sentence = "uncommitted entries are cut off", .counter = &Counters::entries_truncated},
        {.sentence = "a proposal is refused as too much is uncommitted",
         .tally = &Tally::overloaded},
        {.sentence = "proposals fail with their leadership", .tally = &Tally::leaderships_lost},
        {.sentence = "a pre-vote is refused", .sight = Sight::pre_vote_refused},
        {.sentence = "a pre-vote teaches a higher term", .counter = &Counters::terms_learnt},
        {.sentence = "a vote is refused for a leader that is heard",
         .holds = dropped<raft::Drop::leased>},
        {.sentence = "who is not preferred lets others stand first", .holds = lets_others_stand},
        {.sentence = "a leader without a quorum gives up", .counter = &Counters::quorum_lost},
        {.sentence = "a leader whose disk hangs gives up", .counter = &Counters::stalls},
        {.sentence = "leadership is handed over", .sight = Sight::handed_over},
        {.sentence = "a handing over takes too long", .tally = &Tally::transfers_timed_out},
        {.sentence = "several reads share a round", .tally = &Tally::read_batches},
        {.sentence = "a read is answered by lease", .counter = &Counters::reads_by_lease},
        {.sentence = "who handed leadership over reads by lease again",
         .tally = &Tally::leased_again},
        {.sentence = "a read fails", .counter = &Counters::reads_failed},
        {.sentence = "a follower answers a read", .sight = Sight::follower_read},
        {.sentence = "a joint configuration is entered", .sight = Sight::joint_entered},
        {.sentence = "a joint configuration is left", .sight = Sight::joint_left},
        {.sentence = "a learner is added", .sight = Sight::learner_added},
        {.sentence = "a learner applies entries", .holds = learns},
        {.sentence = "a learner becomes a voter", .sight = Sight::learner_promoted},
        {.sentence = "a voter is removed", .sight = Sight::member_removed},
        {.sentence = "a configuration is cut off and the one before is back",
         .counter = &Counters::changes_undone},
        {.sentence = "a leader that was removed makes room", .counter = &Counters::retired},
        {.sentence = "a change is refused as no quorum answers", .tally = &Tally::changes_refused},
        {.sentence = "a message from outside is dropped", .holds = dropped<raft::Drop::stranger>},
        {.sentence = "an impossible message is dropped", .holds = dropped<raft::Drop::impossible>},
        {.sentence = "a snapshot is installed", .counter = &Counters::snapshots_installed},
        {.sentence = "a snapshot goes on where it stopped",
         .counter = &Counters::snapshots_resumed},
        {.sentence = "a log is compacted", .counter = &Counters::compactions},
        {.sentence = "entries trail a snapshot", .holds = trails},
        {.sentence = "a message waits for the disk", .counter = &Counters::held},
        {.sentence = "a message that waits is overtaken by a term",
         .counter = &Counters::held_dropped},
        {.sentence = "a repeated request is answered from memory", .tally = &Tally::repeated},
        {.sentence = "a session expires", .tally = &Tally::sessions_expired},
        {.sentence = "a member starts without durable entries", .tally = &Tally::logs_shortened},
        {.sentence = "a possible loss is repaired", .counter = &Counters::repairs},
        {.sentence = "an election needs every voter", .counter = &Counters::unanimous_elections},
        {.sentence = "a non-voter is elected", .counter = &Counters::non_voter_elections},
        {.sentence = "a removed member is notified late", .counter = &Counters::removal_notices},
    };
    return all;
}

bool is_reached(const GoalRow& row, const Cluster& cluster) {
    if (row.sight) return cluster.ghost().seen()[static_cast<std::size_t>(*row.sight)] > 0;
    return std::ranges::any_of(cluster.members(), [&row](const Member& member) {
        if (row.holds) return row.holds(member);
        if (row.tally != nullptr) return member.tally().*row.tally > 0;
        return member.core().counters().*row.counter > 0 ||
               member.counters_before().*row.counter > 0;
    });
}

} // namespace

GoalWatch::GoalWatch(engine::Goals& goals) {
    for (const GoalRow& row : goal_rows()) {
        goals.declare(std::string(row.sentence), row.seldom);
        missing_.push_back(missing_.size());
    }
}

void GoalWatch::look(engine::Goals& goals, const Cluster& cluster) {
    constexpr std::uint64_t every = 4; // counters outlast a step
    if (missing_.empty() || ++looks_ % every != 0) return;
    std::erase_if(missing_, [&, &all = goal_rows()](std::size_t n) {
        const GoalRow& row = all[n];
        if (!is_reached(row, cluster)) return false;
        goals.reach(row.sentence);
        return true;
    });
}

} // namespace promtact::raft_sim
