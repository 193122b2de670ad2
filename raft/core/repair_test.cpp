// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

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

TEST(RaftRepair, ARolledBackMemberDoesNotElectTheLeaderThatItHelpedToReplace) {
    Network net(3, {});
    net.core(1).campaign();
    net.settle();
    const Image checkpoint = net[3].store.image();
    net.isolate(1);
    net.pass(100);
    net.propose(net.leader(), "acked");
    net.settle();
    net.crash(2);
    net.crash(3);
    net[3].store.image() = checkpoint;
    net.restart(3);
    EXPECT_FALSE(net.core(3).rolled_back(number_max, {}));
    EXPECT_FALSE(net.core(3).rolled_back(1, {2, 1}));
    ASSERT_TRUE(net.core(3).rolled_back(net.core(1).term(), {1, 1}));
    net.heal();
    net.pass(100);
    net.restart(3);
    net.pass(100);
    EXPECT_EQ(net.leader(), no_node);
    net.restart(2);
    net.pass(300);
    expect_repaired(net, {1, 2, 3});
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

/// As damage(), by a store that knows where the log ended.
void damage_below_mark(Network& net, NodeId id, bool bounded = true) {
    HardState& hard = net[id].store.image().hard;
    hard.reached = {net.core(id).log().last_term(), net.core(id).log().last()};
    hard.loss_bounded = bounded;
    damage(net, id, 1);
}

TEST(RaftRepair, OneIntactCopyIsEnoughOnlyIfTheLossIsBounded) {
    for (const bool bounded : {true, false}) {
        Network net = with_bare_majority();
        net.crash(2);
        net.restart(1);
        damage_below_mark(net, 3, bounded);
        net.pass(100);
        if (bounded) {
            expect_repaired(net, {1, 3});
        } else {
            EXPECT_EQ(net.core(1).awaited_voters(), std::vector<NodeId>{2});
        }
    }
}

TEST(RaftRepair, ABoundedLossElectsNobodyWhoLacksTheEntry) {
    Network net = with_bare_majority();
    net.crash(1);
    damage_below_mark(net, 3);
    net.pass(100);
    EXPECT_EQ(net.leader(), no_node);
    EXPECT_EQ(net.core(2).awaited_voters(), std::vector<NodeId>{1});
    net.restart(1);
    net.pass(100);
    expect_repaired(net, {1, 2, 3});
    EXPECT_FALSE(net.core(2).awaited_voters());
}

TEST(RaftRepair, AllVotesDoNotMakeUpForAMajorityThatLostMarkedEntries) {
    for (const bool bounded : {true, false}) {
        Network net = with_bare_majority();
        damage_below_mark(net, 1, bounded);
        damage_below_mark(net, 3, bounded);
        net.pass(200);
        EXPECT_EQ(net.leader(), no_node);
    }
}

/// Members 1 and 2 of 3 are up, and each write takes them so many ticks.
bool elects_with_slow_disks(bool adaptive, std::uint64_t seed, std::array<int, 2> write_ticks) {
    Network net(3, {.seed = seed, .adaptive_elections = adaptive});
    net.crash(3);
    std::array<int, 2> waited{};
    net[1].store.held = net[2].store.held = true;
    for (int tick = 0; tick < 400 && net.leader() == no_node; ++tick) {
        for (const std::size_t i : {0U, 1U}) {
            MemoryStore& store = net[i + 1].store;
            if (store.pending() == 0 || ++waited[i] < write_ticks[i]) continue;
            waited[i] = 0;
            store.complete();
        }
        net.pass(1);
    }
    return net.leader() != no_node;
}

TEST(RaftSlowVotes, AnAdaptiveElectionOutlastsThem) {
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        for (const std::array<int, 2> ticks : {std::array{12, 12}, {30, 30}, {1, 30}})
            EXPECT_TRUE(elects_with_slow_disks(true, seed, ticks)) << seed << " " << ticks[0];
        EXPECT_FALSE(elects_with_slow_disks(false, seed, {12, 12})) << seed;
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

TEST(RaftRepair, ASingleMemberContinuesWithoutItsNoOp) {
    Network net(1, Options{});
    net.pass(30);
    Image disk = net[1].store.image();
    disk.entries.clear();
    disk.hard.commit = 0;
    disk.hard.possible_loss = true;
    Network after({{1, disk}}, Options{});
    after.pass(30);
    EXPECT_EQ(after.leader(), 1U);
}

/// Members 1 to `old` elect nobody while the others are down, and "acked" survives their return
/// with torn tails. Negative control: without floors, the same disks elect a leader.
void expect_no_election_among(Network& net, NodeId old) {
    std::map<NodeId, Image> disks;
    for (const NodeId id : net.ids()) {
        disks[id] = net[id].store.image();
        disks[id].hard.floor = {};
        disks[id].hard.commit = 0; // or the fixture reports the loss that the control expects
        if (id > old) net.crash(id);
    }
    Network control(disks, Options{});
    control.lose = [old](const Message& m) { return m.from > old || m.to > old; };
    control.pass(100);
    EXPECT_NE(control.leader(), no_node);

    net.lose = {};
    net.heal();
    for (int start = 0; start < 2; ++start) {
        net.pass(100);
        ASSERT_EQ(net.leader(), no_node);
        net.restart(1);
    }
    for (const NodeId id : net.ids())
        damage(net, id, 0);
    // Without pre-vote, the old voters keep raising the term, and the others rarely catch up.
    for (int round = 0; round < 1000 && net.leader() == no_node; ++round)
        net.pass(10);
    net.pass(50);
    for (const NodeId id : net.ids())
        expect_repaired(net, {id});
}

TEST(RaftRepair, ALostConfigurationDoesNotReviveTheOldVoters) {
    for (const auto& [old, grown] : {std::pair{1U, 3U}, {2U, 3U}, {2U, 5U}, {4U, 5U}, {3U, 7U}}) {
        for (const bool pre_vote : {true, false}) {
            SCOPED_TRACE(::testing::Message() << old << " to " << grown << " voters");
            Network net(old, Options{.pre_vote = pre_vote});
            net.core(1).campaign();
            net.settle();
            const NodeId minority = std::min(old, grown / 2);
            net.lose = [minority, last = old](const Message& m) {
                return m.to > minority && m.to <= last;
            };
            for (NodeId id = old + 1; id <= grown; ++id) {
                net.add_blank(id);
                ASSERT_TRUE(net.change(1, {{StepKind::add_voter, id}}, Force::yes).accepted());
                net.settle();
            }
            net.propose(1, "acked");
            net.settle();
            ASSERT_EQ(net[1].applied.size(), 1U);
            for (NodeId id = 1; id <= minority; ++id)
                damage(net, id, static_cast<int>(grown - old) + 1);
            expect_no_election_among(net, old);
        }
    }
}

TEST(RaftRepair, ALostNoOpDoesNotReviveAnAbandonedRemoval) {
    Network net(3, Options{.check_quorum = false});
    net.core(2).campaign();
    net.settle();
    net.isolate(2);
    ASSERT_TRUE(net.change(2, {{StepKind::remove, 3}}).accepted());
    net.settle();
    net.restart(2);
    net.core(3).campaign();
    net.settle();
    net.propose(3, "acked");
    net.settle();
    ASSERT_EQ(net[3].applied.size(), 1U);
    damage(net, 1, 2);
    expect_no_election_among(net, 2);
}

TEST(RaftRepair, LosingTheOnlyCopyOfAConfigurationBlocksNoElection) {
    Network net = with_bare_majority();
    net.isolate(1);
    ASSERT_TRUE(net.change(1, {{StepKind::remove, 2}}).accepted());
    net.settle();
    net.heal();
    for (const NodeId id : net.ids())
        damage(net, id, id == 1 ? 1 : 0);
    net.pass(100);
    expect_repaired(net, {1, 2, 3});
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

TEST(RaftRepair, AMemberThatLostItsRemovalIsRepairedBeforeItIsForgotten) {
    for (const bool reported : {true, false}) {
        Network net = with_bare_majority();
        net.pass(10);
        const Index removal = net.change(1, {{StepKind::remove, 3}}).index;
        net.settle();
        ASSERT_EQ(net.core(1).commit(), removal);
        damage(net, 3, 1, reported);
        net.lose = [](const Message& m) { return m.type == MessageType::append; };
        net.pass(4);
        ASSERT_LT(net.core(3).commit(), removal);
        EXPECT_NE(net.core(1).progress(3), nullptr);
        net.lose = {};
        net.pass(10);
        EXPECT_EQ(net.core(3).commit(), removal);
        EXPECT_EQ(net.core(1).progress(3), nullptr);
    }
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
