// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include "network.hpp"

namespace promtact::raft::testing {
namespace repair_test {

/// Restarts the member without its last entries, as a store does that found a damaged tail.
void damage(Network& net, NodeId id, int entries, bool reported = true) {
    Image& disk = net[id].store.image();
    for (; entries > 0; --entries)
        disk.entries.erase(std::prev(disk.entries.end()));
    disk.hard.commit = std::min(disk.hard.commit, disk.entries.rbegin()->first);
    disk.hard.possible_loss = reported;
    net.restart(id);
}

/// Three members with real timeouts; "acked" is committed on 1 and 3 only.
Network with_bare_majority(Options options = {}) {
    Network net(3, options);
    net.core(1).campaign();
    net.settle();
    net.isolate(2);
    net.propose(1, "acked");
    net.settle();
    net.heal();
    EXPECT_EQ(net[1].applied.size(), 1U);
    return net;
}

void expect_repaired(Network& net, std::initializer_list<NodeId> ids) {
    for (const NodeId id : ids) {
        EXPECT_EQ(net[id].applied, std::vector<std::string>{"acked"}) << net.core(id).describe();
        EXPECT_FALSE(net.core(id).possible_loss());
        EXPECT_FALSE(net[id].store.image().hard.possible_loss);
    }
}

TEST(RaftRepair, ASittingLeaderRepairsAFollowerWithoutAnElection) {
    for (const bool reported : {true, false}) {
        Network net = with_bare_majority();
        damage(net, 3, 1, reported);
        net.pass(10);
        expect_repaired(net, {1, 2, 3});
        EXPECT_EQ(net.core(3).term(), 1U);
    }
}

TEST(RaftRepair, AShortenedLogElectsNobodyEvenAfterASecondRestart) {
    for (const bool pre_vote : {true, false}) {
        Network net = with_bare_majority({.pre_vote = pre_vote});
        net.crash(1);
        damage(net, 3, 1);
        net.pass(100);
        net.restart(3);
        net.pass(100);
        EXPECT_EQ(net.leader(), no_node);
        net.restart(1);
        net.pass(300);
        expect_repaired(net, {1, 2, 3});
    }
}

TEST(RaftRepair, AllMembersTornAndOneCorruptRecoverUnattended) {
    for (std::uint64_t seed = 0; seed < 8; ++seed) {
        Network net = with_bare_majority({.seed = seed});
        for (const NodeId id : net.ids())
            damage(net, id, id == 1 + seed % 2 * 2 ? 1 : 0);
        net.pass(100);
        expect_repaired(net, {1, 2, 3});
    }
}

TEST(RaftRepair, ASingleMemberContinuesAfterATornWrite) {
    Network net(1, Options{});
    net.pass(30);
    net.propose(1, "acked");
    net.settle();
    damage(net, 1, 0);
    net.pass(30);
    expect_repaired(net, {1});
}

TEST(RaftRepair, TheLastLeaderIsReelectedByADamagedFollowerAlone) {
    Network net = with_bare_majority();
    net.crash(2);
    net.crash(3);
    net.pass(50);
    ASSERT_EQ(net.leader(), no_node);
    damage(net, 3, 1);
    net.pass(50);
    expect_repaired(net, {1, 3});
}

TEST(RaftRepair, MessagesFromBeforeTheLossNeitherEndNorBlockTheRepair) {
    Network net = with_bare_majority();
    Message old_target = message_of(MessageType::heartbeat, 1, 3, 1);
    old_target.index = 1;
    old_target.hint = net.core(3).options().incarnation;
    Message old_ack = message_of(MessageType::append_reply, 3, 1, 1);
    old_ack.index = 2;
    damage(net, 3, 1);
    net.deliver(old_target);
    EXPECT_TRUE(net.core(3).possible_loss());
    net.lose = [](const Message& m) { return m.type == MessageType::append; };
    net.pass(4);
    EXPECT_TRUE(net.core(3).possible_loss());
    net.deliver(old_ack);
    net.lose = {};
    net.pass(10);
    expect_repaired(net, {3});
}

TEST(RaftRepair, ACompactedLeaderRepairsBySnapshot) {
    Network net = with_bare_majority({.trailing_entries = 0});
    net.compact(1);
    damage(net, 3, 1);
    net.pass(10);
    expect_repaired(net, {3});
    EXPECT_EQ(net[3].installs, 1U);
}

} // namespace repair_test
} // namespace promtact::raft::testing
