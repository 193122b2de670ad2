// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Persistence and damaged messages that went wrong elsewhere, at the level of messages: what the
// core asks of its store, in which order, and what it says before that is done.
#include <gtest/gtest.h>

#include "network.hpp"

namespace promtact::raft::testing {
namespace bug_storage_test {

Message append_of(NodeId from, NodeId to, Term term, Index index, Term log_term, Entries entries) {
    Message m = message_of(MessageType::append, from, to, term);
    m.index = index;
    m.log_term = log_term;
    m.entries = std::move(entries);
    return m;
}

TEST(RaftBug, A30_AnOldCompletionDoesNotVouchForNewEntries) {
    Network net(std::map<NodeId, Image>{{2, image_of({1, 2, 3}, {})}});
    Member& member = net[2];
    member.store.held = true;
    Core& core = member.core;
    core.step(append_of(1, 2, 1, 0, 0, commands_of(1, {1, 1, 1})));
    net.drain(2); // batch 1: t1
    core.step(append_of(3, 2, 2, 0, 0, commands_of(1, {2, 2, 2})));
    net.drain(2); // batch 2: overwritten
    EXPECT_EQ(member.store.pending(), 2U);
    EXPECT_TRUE(net.flight.empty());
    member.store.complete(1);
    net.drain(2);
    EXPECT_EQ(core.log().stable(), 0U) << "the first batch says nothing about the second's entries";
    EXPECT_TRUE(net.pull([](const Message& m) { return !m.reject; }).empty());
    // The same proof again changes nothing.
    ASSERT_TRUE(member.store.last_proof().has_value());
    core.persisted(*member.store.last_proof());
    EXPECT_EQ(core.log().stable(), 0U);
    member.store.complete(1);
    net.drain(2);
    EXPECT_EQ(core.log().stable(), 3U);
    ASSERT_EQ(net.flight.size(), 1U);
    EXPECT_EQ(net.flight[0].to, 3U);
    EXPECT_EQ(net.flight[0].index, 3U);
}

TEST(RaftBug, A31_NobodyIsAskedForAVoteBeforeWhatTheRequestSaysIsDurable) {
    Network net(3);
    net.elect(1);
    net[2].store.held = true;
    net.propose(1, "x");
    net.settle();
    net.crash(1);
    net.crash(3);
    ASSERT_EQ(net.core(2).log().stable() + 1, net.core(2).log().last());
    Options quick = net.core(2).options();
    net.core(2).tick(quick.election_ticks);
    net.core(2).campaign();
    net.drain(2);
    for (const Message& m : net.flight) {
        if (m.type != MessageType::pre_vote) continue;
        Message grant = message_of(MessageType::pre_vote_reply, m.to, 2, m.term);
        grant.context = m.context;
        net.core(2).step(grant);
    }
    net.flight.clear();
    ASSERT_EQ(net.core(2).role(), Role::candidate);
    net.drain(2);
    EXPECT_TRUE(net.flight.empty());
    net[2].store.complete();
    net.drain(2);
    EXPECT_EQ(net.flight.size(), 2U);
    EXPECT_EQ(net[2].store.image().entries.rbegin()->first, net.flight[0].index);
}

TEST(RaftBug, A32_AfterAFailedWriteNothingIsSaidAndNoPlaceIsUsedTwice) {
    Network net(3);
    net.elect(1);
    net[1].store.held = true;
    net.propose(1, "X");
    net.core(1).read_index(8);
    net.drain(1);
    net[1].store.broken = true;
    net.drain(1);
    EXPECT_EQ(net.core(1).fault(), Fault::storage);
    EXPECT_EQ(net.propose(1, "Y").status, ProposeStatus::stopped);
    const std::size_t said = net.flight.size();
    net.core(1).tick(100);
    net.core(1).step(message_of(MessageType::vote, 2, 1, 7));
    net.drain(1);
    EXPECT_EQ(net.flight.size(), said);
    // Who waits is told once.
    ASSERT_EQ(net[1].failed_proposals.size(), 1U);
    EXPECT_EQ(net[1].failed_proposals[0].why, Failure::storage);
    EXPECT_EQ(net[1].failed_reads, (std::vector<FailedRead>{{8, Failure::storage}}));
    EXPECT_FALSE(net.core(1).has_output());
}

TEST(RaftBug, A36_ALeaderWhoseDiskHangsMakesRoom) {
    Options options = scripted();
    options.stall_ticks = 15;
    Network net(3, options);
    net.elect(1);
    net[1].store.held = true;
    net.propose(1, "x");
    net.settle();
    net.pass(14);
    EXPECT_EQ(net.core(1).role(), Role::leader);
    EXPECT_EQ(net[2].applied.size(), 1U); // by the others' disks
    net.pass(1);
    EXPECT_EQ(net.core(1).role(), Role::follower);
    EXPECT_EQ(net.core(1).counters().stalls, 1U);
    EXPECT_FALSE(net.core(1).campaign());
    net.elect(2);
    net[1].store.complete();
    net[1].store.held = false;
    net.pass(6);
    EXPECT_EQ(net.core(1).commit(), net.core(2).commit());
    EXPECT_TRUE(net.core(1).counters().stalls == 1U);
}

TEST(RaftBug, SD14_ImpossibleMessagesAreCountedAndDropped) {
    Network net(3);
    net.elect(1);
    net.propose(1, "a");
    net.settle();
    std::vector<Message> bad;
    for (std::uint8_t type = 0; type < message_types; ++type) {
        Message m = message_of(static_cast<MessageType>(type), 0, 2, 1);
        bad.push_back(m); // from nobody
        m.from = 2;
        bad.push_back(m); // from itself
        m.from = 3;
        m.to = 1;
        bad.push_back(m); // for somebody else
        m.to = 2;
        m.term = 0;
        bad.push_back(m);
        m.term = ~Term{0}; // GO30: would be the last term ever
        bad.push_back(m);
        m.term = 2 + (Term{1} << 40); // no member gets there
        bad.push_back(m);
        m.term = 1;
        m.index = ~Index{0};
        bad.push_back(m);
        m.index = 0;
        m.commit = ~Index{0};
        bad.push_back(m);
    }
    bad.push_back(message_of(static_cast<MessageType>(13), 1, 2, 1));
    bad.push_back(message_of(static_cast<MessageType>(255), 1, 2, 1));
    bad.push_back(message_of(MessageType::snapshot, 1, 2, 1)); // without a chunk
    Message with = message_of(MessageType::heartbeat, 1, 2, 1);
    with.entries = commands_of(1, {1});
    bad.push_back(with);
    bad.push_back(append_of(1, 2, 1, 2, 1, commands_of(3, {2}))); // newer than its sender
    bad.push_back(append_of(1, 2, 2, 2, 2, commands_of(3, {1}))); // terms fall
    bad.push_back(append_of(1, 2, 1, 2, 1, commands_of(5, {1}))); // a gap
    bad.push_back(append_of(1, 2, 1, 0, 1, {}));                  // a term of no entry
    const auto image = net.core(2).fingerprint();
    for (const Message& m : bad) {
        net.core(2).step(m);
        ASSERT_EQ(net.core(2).fingerprint(), image) << describe(m);
    }
    EXPECT_EQ(net.core(2).counters().dropped_for(Drop::malformed), bad.size());
    // Two leaders in a term, answers beyond the log.
    net.core(2).step(append_of(3, 2, 1, 2, 1, {}));
    EXPECT_EQ(net.core(2).leader(), 1U);
    Message ahead = message_of(MessageType::append_reply, 2, 1, 1);
    ahead.index = 99;
    net.core(1).step(ahead);
    EXPECT_EQ(net.core(1).progress(2)->match, 2U);
    Message round = message_of(MessageType::heartbeat_reply, 2, 1, 1);
    round.context = 1U << 30;
    net.core(1).step(round);
    net.core(1).step(append_of(2, 1, 1, 2, 1, {}));
    EXPECT_EQ(net.core(1).role(), Role::leader);
    EXPECT_EQ(net.core(1).counters().dropped_for(Drop::impossible), 3U);
}

} // namespace bug_storage_test
} // namespace promtact::raft::testing
