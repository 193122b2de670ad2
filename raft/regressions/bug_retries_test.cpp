// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes that were never answered, or done twice, elsewhere: cores that carry commands of raft/kv.
#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>
#include <promtact/kv/state_machine.hpp>

#include "kv/testing/kv_commands.hpp"
#include "network.hpp"

namespace promtact::raft::testing {
namespace {

std::string bytes_for(const kv::Command& command) {
    const auto bytes = kv::testing::encoded(command);
    return std::string(text_of(bytes));
}

/// What the state machine says to each entry that was ever applied.
std::map<Index, kv::Answer> answers_in(const Network& net) {
    kv::StateMachine machine;
    std::map<Index, kv::Answer> answers;
    for (const auto& [index, what] : net.history()) {
        if (what.second.empty()) continue; // a no-op
        const auto answer = machine.apply(index, bytes_of(what.second));
        if (answer) answers[index] = *answer;
    }
    return answers;
}

/// atomix/atomix#466: a retry waited for the first try, which nobody would ever answer. That one
/// may have been overwritten, or be committed by the next leader after all.
TEST(RaftBug, A37_SD13_AWriteThatLostItsLeaderFailsAndItsRetryIsDoneOnce) {
    for (const bool kept : {false, true}) {
        SCOPED_TRACE(kept ? "kept by the next leader" : "overwritten");
        Network net(3);
        net.elect(1);
        const Index session =
            net.propose(1, bytes_for(kv::testing::about_session(kv::Operation::open_session)))
                .index;
        net.settle();
        const std::string write = bytes_for(kv::testing::compare_and_set(
            "k", std::nullopt, "v", {.session = session, .number = 1, .first_unanswered = 1}));
        net.isolate(1);
        const ProposeResult lost = net.propose(1, write);
        ASSERT_TRUE(lost.accepted());
        net.drain(1);
        for (const Message& m : net.pull([](const Message& x) { return x.to == 2; }))
            if (kept) net.core(2).step(m);
        net.elect(2);
        const std::vector<FailedProposals> failed{
            {lost.index, lost.index, lost.term, Failure::leadership_lost}};
        EXPECT_EQ(net[1].failed_proposals, failed);
        net.heal();
        net.pass(4);
        EXPECT_EQ(net.core(1).log().matches(lost.index, lost.term), kept);
        // The first member keeps nothing of it, and says who leads.
        const ProposeResult elsewhere = net.propose(1, write);
        EXPECT_EQ(elsewhere.status, ProposeStatus::not_leader);
        ASSERT_EQ(elsewhere.leader, 2U);
        const Index retry = net.propose(2, write).index;
        const Index again = net.propose(2, write).index;
        net.settle();
        const auto answers = answers_in(net);
        const kv::Answer done;
        const kv::Answer known{.duplicate = true};
        EXPECT_EQ(answers.at(retry), kept ? known : done);
        EXPECT_EQ(answers.at(again), known);
        EXPECT_EQ(answers.count(lost.index), kept ? 1U : 0U);
        EXPECT_EQ(net[1].failed_proposals, failed) << "said once";
    }
}

/// The others have stored it, the leader's own disk has not: it will not be applied here.
TEST(RaftProposal, OneThatIsCommittedButNeverAppliedHereIsAnswered) {
    for (const bool fails : {false, true}) {
        SCOPED_TRACE(fails ? "the disk fails" : "the disk hangs");
        Options options = scripted();
        options.stall_ticks = 15;
        Network net(3, options);
        net.elect(1);
        net[1].store.held = true;
        const ProposeResult write = net.propose(1, "x");
        net.settle();
        ASSERT_EQ(net.core(1).commit(), write.index);
        ASSERT_TRUE(net[1].applied.empty());
        EXPECT_TRUE(net[1].failed_proposals.empty());
        if (fails) net[1].store.broken = true;
        net.pass(16);
        const std::vector<FailedProposals> failed{
            {write.index, write.index, write.term,
             fails ? Failure::storage : Failure::leadership_lost}};
        EXPECT_EQ(net[1].failed_proposals, failed);
    }
}

/// The member lost its leadership in good order; its disk broke before it had applied what it owed.
TEST(RaftProposal, OneOfAFormerLeaderThatStopsIsAnswered) {
    Network net(3);
    net.elect(1);
    net[1].store.held = true;
    const ProposeResult write = net.propose(1, "x");
    net.settle();
    ASSERT_EQ(net.core(1).commit(), write.index);
    net.core(1).step(message_of(MessageType::append_reply, 2, 1, write.term + 1));
    ASSERT_EQ(net.core(1).role(), Role::follower);
    net.drain(1);
    EXPECT_TRUE(net[1].failed_proposals.empty()) << "it is applied as soon as it is stored";
    net[1].store.broken = true;
    net.drain(1);
    const std::vector<FailedProposals> failed{
        {write.index, write.index, write.term, Failure::storage}};
    EXPECT_EQ(net[1].failed_proposals, failed);
}

TEST(RaftHeartbeat, AMemberWhoseDiskHangsKeepsOneAnswer) {
    Network net(3);
    net.elect(1);
    net[3].store.held = true;
    ASSERT_EQ(net.core(1).transfer(2), TransferStatus::accepted); // to a term that 3 cannot store
    net.settle();
    ASSERT_EQ(net.core(2).role(), Role::leader);
    net.pass(300);
    std::size_t answers = 0;
    net.lose = [&answers](const Message& m) {
        if (m.from == 3 && m.type == MessageType::heartbeat_reply) ++answers;
        return false;
    };
    net[3].store.complete();
    net.settle();
    EXPECT_EQ(answers, 1U);
}

} // namespace
} // namespace promtact::raft::testing
