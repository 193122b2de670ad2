// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Situations in which a cluster, a member or a request could wait without end.
#include <gtest/gtest.h>

#include "network.hpp"

namespace promtact::raft::testing {
namespace bug_liveness_test {

void lead(Network& net) {
    net.core(1).campaign();
    net.settle();
    net.pass(4);
    ASSERT_EQ(net.leader(), 1U);
}

TEST(RaftLiveness, ALearnerAheadOfAnUncommittedPromotionBreaksTheDeadlock) {
    for (std::uint64_t seed = 0; seed < 12; ++seed) {
        Network net(3, Options{.seed = seed, .pre_vote = seed % 2 == 0}, {4});
        lead(net);
        net.isolate(1);
        ConfigurationChange change;
        change.steps = {{StepKind::add_voter, 4}};
        if (seed % 3 == 0) change.transition = Transition::joint_implicit;
        ASSERT_TRUE(net.core(1).propose_config(change).accepted());
        net.lose = [](const Message& m) { return m.type == MessageType::append && m.to != 4; };
        while (net.leader() < 2)
            net.pass(1);
        net.crash(net.leader());
        net.lose = {};
        net.heal();
        net.pass(300);
        ASSERT_NE(net.leader(), no_node) << seed;
        EXPECT_NE(net.leader(), 4U);
        EXPECT_GE(net.core(4).counters().non_voter_elections, 1U);
        net.propose(net.leader(), "a");
        net.pass(4);
        EXPECT_EQ(net[1].applied.size(), 1U);
    }
}

TEST(RaftLiveness, AVoterOrLearnerRemovedWhileDownIsTold) {
    for (const NodeId gone : {3U, 4U}) {
        for (const bool new_leader : {false, true}) {
            Network net(3, Options{.trailing_entries = 0}, {4});
            lead(net);
            net.crash(gone);
            ASSERT_TRUE(net.change(1, {{StepKind::remove, gone}}).accepted());
            net.pass(50);
            if (new_leader) { // unknown to the removed member, and with a compacted log
                net.add_blank(5);
                ASSERT_TRUE(net.change(1, {{StepKind::add_voter, 5}}).accepted());
                net.pass(4);
                net.core(1).transfer(5);
                net.pass(4);
                ASSERT_EQ(net.leader(), 5U);
                net.compact(5);
            }
            const Term term = net.core(1).term();
            net.restart(gone);
            net.pass(100);
            EXPECT_FALSE(net.core(gone).configuration().contains(gone));
            EXPECT_EQ(net.core(1).term(), term);
            net.lose = [gone](const Message& m) {
                EXPECT_TRUE(m.from != gone && m.to != gone) << describe(m);
                return false;
            };
            net.pass(50);
        }
    }
}

TEST(RaftLiveness, ARemovedMemberWithAHigherTermIsToldWithoutAnElection) {
    for (unsigned variant = 0; variant < 8; ++variant) {
        SCOPED_TRACE(variant);
        const NodeId gone = 3 + (variant & 1);
        const bool has_entry = (variant & 2) != 0;
        Network net(3, Options{.pre_vote = (variant & 4) != 0}, {4});
        lead(net);
        if (!has_entry) net.isolate(gone);
        ASSERT_TRUE(net.change(1, {{StepKind::remove, gone}}).accepted());
        net.settle();
        net.crash(gone);
        net.pass(50);
        net.heal();
        net[gone].store.image().hard.term = 9;
        net.restart(gone);
        net.pass(30);
        EXPECT_TRUE(net.core(gone).dismissed());
        EXPECT_EQ(net.core(1).term(), 1U);
        net.lose = [gone](const Message& m) {
            EXPECT_TRUE(m.from != gone && m.to != gone) << describe(m);
            return false;
        };
        net.pass(50);

        net.lose = {};
        ASSERT_TRUE(net.change(1, {{StepKind::add_voter, gone}}).accepted());
        net.pass(100);
        EXPECT_FALSE(net.core(gone).dismissed());
        Message outdated = message_of(MessageType::read_reply, 1, gone, 1);
        outdated.reject = true;
        outdated.index = 2;
        outdated.log_term = 1;
        net.restart(gone);
        net.deliver(outdated);
        EXPECT_FALSE(net.core(gone).dismissed());
    }
}

TEST(RaftLiveness, ALearnerRemovedDuringAPartitionIsTold) {
    Network net(3, Options{}, {4});
    lead(net);
    net.isolate(4);
    ASSERT_TRUE(net.change(1, {{StepKind::remove, 4}}).accepted());
    net.pass(50);
    net.heal();
    net.pass(640);
    EXPECT_FALSE(net.core(4).configuration().contains(4));
}

TEST(RaftLiveness, ALeaderWithASlowDiskAppliesBackPressure) {
    Network net(3, Options{.command_bytes_max = 1024, .uncommitted_bytes_max = 4096});
    lead(net);
    net[1].store.held = true;
    const std::string command(1000, 'x');
    for (int i = 0; i < 4; ++i) {
        ASSERT_TRUE(net.propose(1, command).accepted());
        net.settle();
    }
    EXPECT_EQ(net.core(1).uncommitted_bytes(), 0U);
    EXPECT_EQ(net.propose(1, command).status, ProposeStatus::overloaded);
    net[1].store.complete(1);
    net.settle();
    EXPECT_TRUE(net.propose(1, command).accepted());
}

TEST(RaftLiveness, AReadOnAHungDiskTimesOut) {
    for (const NodeId id : {1U, 3U}) {
        for (const std::uint32_t stall_ticks : {0U, 40U}) {
            Network net(3, Options{.stall_ticks = stall_ticks});
            lead(net);
            net[id].store.held = true;
            net.propose(1, "a");
            net.settle();
            ASSERT_EQ(net.core(id).read_index(9), ReadStatus::accepted);
            net.pass(39);
            net.core(id).tick();
            Output out;
            net.core(id).take_failures(out);
            EXPECT_EQ(out.failed_reads, (std::vector<FailedRead>{{9, Failure::timeout}}));
            EXPECT_EQ(net.core(id).reads_waiting(), 0U);
        }
    }
}

} // namespace bug_liveness_test
} // namespace promtact::raft::testing
