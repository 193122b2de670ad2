// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every sentence of the ghost is shown to be able to break: it is told a lie, with cores that are
// real where it looks at cores.
#include <array>

#include <gtest/gtest.h>

#include <promtact/raft/configuration_entry.hpp>

#include "cluster.hpp"
#include "testing/fresh.hpp"
#include "testing/lies.hpp"

namespace promtact::raft_sim {
namespace ghost_test {

using raft::Message;
using Type = raft::MessageType;

TEST(Ghost, IsContentWithMembersWhoDidNothing) {
    Fresh fresh;
    for (const Member& member : fresh.members) {
        fresh.ghost->on_state(member.core());
        fresh.ghost->on_taken(member.core());
    }
    EXPECT_EQ(fresh.broken(), "");
}

TEST(Ghost, SeesTwoLeadersOfATerm) {
    Fresh fresh;
    fresh.ghost->on_state(leader_of_three(1, {.term = 5}));
    fresh.ghost->on_state(leader_of_three(2, {.term = 5}));
    EXPECT_EQ(fresh.broken(), "one leader a term");
}

TEST(Ghost, SeesTwoVotesInATerm) {
    Fresh fresh;
    const raft::Core& core = fresh.members[0].core();
    fresh.ghost->on_send(core, {.type = Type::vote_reply, .from = 1, .to = 2, .term = 4});
    EXPECT_EQ(fresh.taken(), "promises are durable") << "neither is on its disk";
    fresh.ghost->on_send(core, {.type = Type::vote_reply, .from = 1, .to = 3, .term = 4});
    EXPECT_EQ(fresh.taken(), "one vote a term");
}

TEST(Ghost, SeesAVoteThatWasForgotten) {
    Fresh fresh;
    fresh.ghost->on_send(
        fresh.members[0].core(), {.type = Type::vote_reply, .from = 1, .to = 2, .term = 4});
    EXPECT_EQ(fresh.taken(), "promises are durable");
    fresh.ghost->on_open(core_with(1, {.term = 4, .vote = 2}));
    EXPECT_EQ(fresh.taken(), "");
    fresh.ghost->on_open(core_with(1, {.term = 4, .vote = 3}));
    EXPECT_EQ(fresh.taken(), "one vote a term");
}

TEST(Ghost, SeesAnOlderTermAndALowerCommit) {
    Fresh fresh;
    fresh.ghost->on_state(core_with(1, {.term = 5}));
    fresh.ghost->on_state(core_with(1, {.term = 4}));
    EXPECT_EQ(fresh.broken(), "terms never fall");
    Fresh other;
    other.ghost->on_state(core_with(1, {.term = 5, .entries = 3, .commit = 2}));
    other.ghost->on_state(core_with(1, {.term = 5, .entries = 3, .commit = 1}));
    EXPECT_EQ(other.broken(), "what is committed stays");
}

TEST(Ghost, SeesAMemberThatStops) {
    Fresh fresh;
    raft::Core core = core_with(1, {.term = 5});
    core.storage_failed();
    fresh.ghost->on_state(core);
    EXPECT_EQ(fresh.broken(), "no member stops");
    Fresh other;
    other.ghost->on_trouble(1, "nothing goes");
    EXPECT_EQ(other.broken(), "a member can go on");
}

TEST(Ghost, SeesACommitThatNoQuorumHolds) {
    Fresh fresh;
    raft::Core leader = leader_of_three(1, {.term = 5});
    fresh.ghost->on_state(leader);
    answer_append(leader, 2);
    ASSERT_EQ(leader.commit(), 1U);
    fresh.ghost->on_state(leader);
    EXPECT_EQ(fresh.broken(), "progress is true") << "it is not on the disk of member 2";
    Fresh lone(1);
    lone.ghost->on_state(lone_leader(1));
    EXPECT_EQ(lone.broken(), "what is committed is on a quorum's disks");
}

TEST(Ghost, SeesACommitByCountingOfAnOlderTerm) {
    Fresh fresh;
    fresh.ghost->on_state(leader_of_three(1, {.term = 6, .entries = 3, .commit = 1}));
    EXPECT_EQ(fresh.taken(), "what is committed is on a quorum's disks") << "no disk has anything";
    fresh.ghost->on_state(leader_of_three(1, {.term = 6, .entries = 3, .commit = 3}));
    EXPECT_EQ(fresh.broken(), "commits are counted in the leader's own term");
}

TEST(Ghost, SeesALeaderThatLacksWhatWasCommitted) {
    Fresh lone(1);
    lone.ghost->on_state(lone_leader(1)); // commits entry 1 of its term
    EXPECT_EQ(lone.taken(), "what is committed is on a quorum's disks");
    lone.ghost->on_state(core_with(1, {.term = 7, .entries = 2, .commit = 1}));
    EXPECT_EQ(lone.taken(), "what is committed stays") << "it had applied one";
    lone.ghost->on_state(leader_of_three(1, {.term = 9, .entries = 2, .commit = 1}));
    EXPECT_EQ(lone.broken(), "a leader has what was committed");
}

TEST(Ghost, SeesAnEntryThatIsNotWhatItWas) {
    Fresh fresh;
    fresh.ghost->on_entries(fresh.members[0].core(), command_entries(1, 1, "a"));
    fresh.ghost->on_entries(fresh.members[1].core(), command_entries(1, 1, "a"));
    EXPECT_EQ(fresh.broken(), "");
    fresh.ghost->on_entries(fresh.members[2].core(), command_entries(1, 2, "b"));
    EXPECT_EQ(fresh.broken(), "") << "another term";
    fresh.ghost->on_entries(fresh.members[1].core(), command_entries(1, 2, "c"));
    EXPECT_EQ(fresh.broken(), "logs that agree at an entry agree before it");
}

TEST(Ghost, SeesTwoCommittedEntriesAtOneIndex) {
    Fresh fresh;
    fresh.ghost->on_apply(fresh.members[0].core(), command_entries(1, 1, "a")[0]);
    EXPECT_EQ(fresh.taken(), "what is applied is committed");
    fresh.ghost->on_apply(fresh.members[1].core(), command_entries(1, 1, "b")[0]);
    EXPECT_EQ(fresh.broken(), "an index holds one committed entry");
}

TEST(Ghost, SeesReplicasThatDiffer) {
    Fresh fresh;
    fresh.ghost->on_digest(1, 7, {.high = 1, .low = 2});
    fresh.ghost->on_digest(2, 7, {.high = 1, .low = 2});
    EXPECT_EQ(fresh.broken(), "");
    fresh.ghost->on_digest(3, 7, {.high = 1, .low = 3});
    EXPECT_EQ(fresh.broken(), "replicas agree");
}

TEST(Ghost, SeesARequestThatIsCarriedOutTwice) {
    Fresh fresh;
    const kv::Request request{.session = 3, .number = 4, .first_unanswered = 4};
    fresh.ghost->on_request(1, 10, request);
    fresh.ghost->on_request(2, 10, request);
    EXPECT_EQ(fresh.broken(), "") << "another replica carries it out, too";
    fresh.ghost->on_request(1, 12, request);
    EXPECT_EQ(fresh.broken(), "a request is carried out once");
}

TEST(Ghost, SeesAReadThatIsStaleEarlyOrAnsweredTwice) {
    const std::array bad{
        ServedRead{.committed = 5, .index = 4, .applied = 9},
        ServedRead{.committed = 5, .index = 6, .applied = 5},
        ServedRead{.committed = 0, .index = 6, .applied = 6, .asked = false}};
    for (const ServedRead& read : bad) {
        Fresh fresh;
        fresh.ghost->on_read(1, {.committed = 5, .index = 5, .applied = 5});
        EXPECT_EQ(fresh.broken(), "");
        fresh.ghost->on_read(1, read);
        EXPECT_EQ(fresh.broken(), "reads see what was committed");
    }
}

TEST(Ghost, SeesAPromiseThatIsNotDurable) {
    for (const Message& promise :
         {Message{.type = Type::vote_reply, .from = 1, .to = 2, .term = 1},
          Message{.type = Type::vote, .from = 1, .to = 2, .term = 1},
          Message{.type = Type::append_reply, .from = 1, .to = 2, .index = 4},
          Message{.type = Type::snapshot_reply, .from = 1, .to = 2, .index = 4, .hint = 7}}) {
        Fresh fresh;
        fresh.ghost->on_send(fresh.members[0].core(), promise);
        EXPECT_EQ(fresh.broken(), "promises are durable") << raft::describe(promise);
    }
}

} // namespace ghost_test
} // namespace promtact::raft_sim
