// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The sentences about configurations, snapshots and leadership, each shown to be able to break.

#include <gtest/gtest.h>

#include "cluster.hpp"
#include "quorums.hpp"
#include "testing/fresh.hpp"
#include "testing/lies.hpp"

namespace promtact::raft_sim {
namespace ghost_history_test {

using raft::make_configuration;
using raft::Message;
using Type = raft::MessageType;

TEST(Quorums, IntersectAsTheySay) {
    const auto meet = [](const raft::Configuration& a, const raft::Configuration& b) {
        EXPECT_EQ(quorums_intersect(a, b), quorums_intersect(b, a));
        return quorums_intersect(a, b);
    };
    EXPECT_TRUE(meet(make_configuration({1, 2, 3}), make_configuration({1, 2, 3})));
    EXPECT_TRUE(meet(make_configuration({1, 2, 3}), make_configuration({1, 2, 3, 4})));
    EXPECT_TRUE(meet(make_configuration({1, 2, 3, 4}), make_configuration({2, 3, 4})));
    EXPECT_FALSE(meet(make_configuration({1, 2, 3}), make_configuration({1, 2, 3, 4, 5})));
    EXPECT_FALSE(meet(make_configuration({1}), make_configuration({1, 2, 3})));
    EXPECT_FALSE(meet(make_configuration({1, 2, 3}), make_configuration({4, 5, 6})));
    raft::Configuration joint = make_configuration({4, 5, 6});
    joint.outgoing = {1, 2, 3};
    EXPECT_TRUE(meet(joint, make_configuration({1, 2, 3})));
    EXPECT_TRUE(meet(joint, make_configuration({4, 5, 6})));
    EXPECT_FALSE(meet(joint, make_configuration({3, 4})));
}

TEST(Quorums, AreMoreThanHalfOfEverySet) {
    raft::Configuration joint = make_configuration({3, 4});
    joint.outgoing = {1, 2, 3};
    const auto with = [&joint](std::vector<raft::NodeId> held) {
        return is_quorum(joint, [&held](raft::NodeId id) {
            return std::find(held.begin(), held.end(), id) != held.end();
        });
    };
    EXPECT_TRUE(with({2, 3, 4}));
    EXPECT_FALSE(with({1, 2, 3})) << "half of two is no majority";
    EXPECT_FALSE(with({3, 4}));
}

TEST(Ghost, SeesAChangeOfWhatIsNotCommitted) {
    Fresh fresh;
    const raft::Core leader = leader_of_three(1, {.term = 5});
    fresh.ghost->on_entries(leader, configuration_entries(2, 5, make_configuration({1, 2})));
    EXPECT_EQ(fresh.taken(), "");
    fresh.ghost->on_entries(leader, configuration_entries(3, 5, make_configuration({1, 2, 3})));
    EXPECT_EQ(fresh.taken(), "one change at a time");
}

TEST(Ghost, SeesAChangeWhoseQuorumsDoNotMeet) {
    Fresh fresh;
    const raft::Core leader = leader_of_three(1, {.term = 5});
    fresh.ghost->on_entries(
        leader, configuration_entries(2, 5, make_configuration({1, 2, 3, 4, 5})));
    EXPECT_EQ(fresh.taken(), "configurations that may act intersect");
}

TEST(Ghost, SeesTwoConfigurationsThatCanBothAct) {
    // Member 1 takes itself for the whole cluster, 2 and 3 believe that there are three.
    Fresh fresh;
    std::vector<Member> members;
    members.emplace_back(Settings{.nodes = 3, .voters = 1}, 1);
    for (const raft::NodeId id : {raft::NodeId{2}, raft::NodeId{3}})
        members.emplace_back(Settings{.nodes = 3, .voters = 3}, id);
    Ghost ghost(fresh.settings, members);
    EXPECT_FALSE(ghost.found().has_value());
    for (const Member& member : members)
        ghost.on_taken(member.core());
    ASSERT_TRUE(ghost.found().has_value());
    EXPECT_EQ(ghost.found()->property, "configurations that may act intersect");
}

TEST(Ghost, SeesAConfigurationThatIsNotThatOfTheLog) {
    Fresh fresh;
    fresh.ghost->on_taken(core_with(1, {.configuration = make_configuration({1, 2})}));
    EXPECT_EQ(fresh.taken(), "the configuration is that of the log");
    raft::Core stopped = core_with(1, {.configuration = make_configuration({1, 2})});
    stopped.storage_failed();
    fresh.ghost->on_taken(stopped);
    EXPECT_EQ(fresh.taken(), "") << "who has stopped is in no configuration";
    Fresh cut; // entry 1 changed it and is replaced by a command: the core must have taken it back
    cut.ghost->on_entries(
        cut.members[0].core(), configuration_entries(1, 1, make_configuration({1, 2})));
    cut.ghost->on_entries(cut.members[0].core(), command_entries(1, 2, "a"));
    cut.ghost->on_taken(cut.members[0].core());
    EXPECT_EQ(cut.taken(), "");
    cut.ghost->on_taken(core_with(1, {.configuration = make_configuration({1, 2})}));
    EXPECT_EQ(cut.taken(), "") << "nothing has changed since";
}

TEST(Ghost, SeesASnapshotOfWhatIsNotCommittedOrOfOtherMembers) {
    Fresh fresh;
    const raft::Core core = core_with(1, {.term = 2, .entries = 3, .commit = 3});
    fresh.ghost->on_snapshot(core, {.index = 3, .term = 1});
    EXPECT_EQ(fresh.taken(), "snapshots are of what is committed") << "nobody committed it";
    fresh.ghost->on_installed(
        core, {.index = 0, .term = 0, .configuration = make_configuration({1, 2})});
    EXPECT_EQ(fresh.taken(), "snapshots are of what is committed") << "of other members";
    fresh.ghost->on_installed(
        core, {.index = 0, .term = 0, .configuration = make_configuration({1, 2, 3})});
    EXPECT_EQ(fresh.taken(), "");
}

TEST(Ghost, SeesALeaderThatGivesUpAlthoughAQuorumAnswers) {
    for (const bool answered : {false, true}) {
        Fresh fresh;
        raft::Core leader = leader_of_three(1, {.term = 5});
        fresh.ghost->on_state(leader);
        const raft::Core before = leader;
        for (int i = 0; i < 20; ++i) {
            fresh.ghost->on_tick(leader);
            leader.tick();
        }
        ASSERT_EQ(leader.counters().quorum_lost, 1U);
        if (answered) {
            fresh.ghost->before_step(
                before, {.type = Type::heartbeat_reply, .from = 2, .to = 1, .term = 5});
        }
        fresh.ghost->on_state(leader);
        EXPECT_EQ(fresh.taken(), answered ? "a leader that a quorum answers stays" : "");
    }
}

TEST(Ghost, SeesATermThatNobodyConsentedTo) {
    for (const bool asked : {false, true}) {
        Fresh fresh;
        raft::Core core = core_with(1, {.term = 4});
        fresh.ghost->on_state(core);
        core.campaign();
        settle(core);
        fresh.ghost->on_state(core);
        const Message consent{
            .type = Type::pre_vote_reply, .from = 2, .to = 1, .term = 5, .context = 1};
        if (asked) fresh.ghost->before_step(core, consent);
        core.step(consent);
        ASSERT_EQ(core.role(), raft::Role::candidate);
        fresh.ghost->on_state(core);
        EXPECT_EQ(fresh.taken(), asked ? "" : "a term begins with the consent of a quorum");
    }
}

TEST(Ghost, SeesWhoHearsALeaderAndStandsOrLeaves) {
    Fresh fresh;
    raft::Core core = core_with(1, {.term = 4});
    fresh.ghost->on_state(core);
    const Message heartbeat{.type = Type::heartbeat, .from = 2, .to = 1, .term = 4};
    core.step(heartbeat);
    fresh.ghost->after_step(core, heartbeat);
    fresh.ghost->on_state(core);
    raft::Core stands = core;
    stands.campaign();
    fresh.ghost->on_state(stands);
    EXPECT_EQ(fresh.taken(), "who hears a leader stays with it");
    fresh.ghost->on_state(core);
    const Message vote{.type = Type::vote, .from = 3, .to = 1, .term = 5};
    fresh.ghost->before_step(core, vote);
    fresh.ghost->after_step(core, vote);
    EXPECT_EQ(fresh.taken(), "") << "it stays";
    fresh.ghost->after_step(core_with(1, {.term = 5}), vote);
    EXPECT_EQ(fresh.taken(), "who hears a leader stays with it");
}

/// But a lease that it granted holds whatever an operator says.
TEST(Ghost, WhoIsToldToStandMayLeaveItsLeader) {
    for (const bool leases : {false, true}) {
        Fresh fresh(3, leases);
        raft::Core core = core_with(1, {.term = 4});
        const Message heartbeat{.type = Type::heartbeat, .from = 2, .to = 1, .term = 4};
        core.step(heartbeat);
        fresh.ghost->after_step(core, heartbeat);
        fresh.ghost->on_state(core);
        fresh.ghost->on_campaign(1);
        ASSERT_TRUE(core.campaign()) << "its own options know of no lease";
        fresh.ghost->on_state(core);
        EXPECT_EQ(fresh.taken(), leases ? "who hears a leader stays with it" : "");
    }
}

TEST(Ghost, SeesALeaderThatDoesNotWaitForAnswers) {
    Fresh fresh;
    const raft::Core leader = leader_of_three(1, {.term = 5});
    fresh.ghost->on_state(leader);
    Message append{.type = Type::append, .from = 1, .to = 2};
    append.entries = command_entries(1, 1, "a");
    const std::uint32_t window = fresh.settings.raft.inflight_messages + 2;
    for (std::uint32_t i = 0; i < window; ++i)
        fresh.ghost->on_send(leader, append);
    EXPECT_EQ(fresh.taken(), "");
    fresh.ghost->before_step(leader, {.type = Type::append_reply, .from = 2, .to = 1, .term = 5});
    for (std::uint32_t i = 0; i < window; ++i)
        fresh.ghost->on_send(leader, append);
    EXPECT_EQ(fresh.taken(), "");
    fresh.ghost->on_send(leader, append);
    EXPECT_EQ(fresh.taken(), "a leader waits for answers");
}

TEST(Ghost, SeesAFollowersMatchFall) {
    Fresh fresh;
    raft::Core leader = leader_of_three(1, {.term = 5});
    fresh.ghost->on_state(leader);
    const raft::Core before = leader;
    answer_append(leader, 2);
    fresh.ghost->on_state(leader);
    EXPECT_EQ(fresh.taken(), "progress is true") << "nothing is on the disk of 2";
    raft::Core other = leader_of_three(1, {.term = 5});
    other.step(
        {.type = Type::append_reply, .from = 3, .to = 1, .term = 5, .index = other.log().last()});
    settle(other);
    fresh.ghost->on_state(other);
    EXPECT_EQ(fresh.taken(), "progress is in order");
}

} // namespace ghost_history_test
} // namespace promtact::raft_sim
