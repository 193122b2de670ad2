// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/raft_sim/protocol.hpp>
#include <promtact/sim/search.hpp>
#include <promtact/sim/session.hpp>

#include "search_history.hpp"

namespace promtact::raft_sim {
namespace {

using engine::Verdict;
using ::testing::HasSubstr;

Scenario three() {
    return {.name = "three", .seed = 1, .nodes = 3, .steps = 1};
}

TEST(RaftSearch, ASmallSpaceIsExhausted) {
    const auto report = sim::search(protocol(), three(), {.terms = 1, .log = 1});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->found.verdict, Verdict::pass) << report->found.text;
    EXPECT_GT(report->found.distinct, 1000U);
    // Two terms and a crash are more than that, and a budget says so.
    const auto more =
        sim::search(protocol(), three(), {.states = 20'000, .crashes = 1, .terms = 2, .log = 1});
    ASSERT_TRUE(more.has_value());
    EXPECT_EQ(more->found.verdict, Verdict::budget_exhausted);
}

TEST(RaftSearch, CorruptionOfAMinorityIsSafeAndOfAMajorityIsNot) {
    const auto search = [](std::uint32_t nodes, std::uint64_t corrupt, std::uint32_t crashes) {
        Scenario scenario = three();
        scenario.nodes = nodes;
        scenario.settings = {{"searchDamage", corrupt}};
        return sim::search(
                   protocol(), scenario,
                   {.states = 3'000'000, .crashes = crashes, .terms = 2, .log = 0})
            .value()
            .found;
    };
    EXPECT_EQ(search(3, 1, 1).verdict, Verdict::pass);
    EXPECT_EQ(search(2, 2, 2).verdict, Verdict::fail);
}

TEST(RaftSearch, AnUncommittedPromotionLeavesAnElectableMember) {
    Scenario scenario = three();
    scenario.nodes = 4;
    scenario.settings = {{"searchPromotion", 1}};
    const auto report = sim::search(protocol(), scenario, {.terms = 3, .log = 0});
    ASSERT_TRUE(report.has_value());
    EXPECT_EQ(report->found.verdict, Verdict::pass) << report->found.text;
}

TEST(RaftSearch, OnlyBoundsThatMeanSomethingAreTaken) {
    const auto bounds = sim::parse_bounds("nodes=3,terms=2,drops=1", protocol().search);
    ASSERT_FALSE(bounds.has_value());
    EXPECT_THAT(
        bounds.error().context,
        HasSubstr("there are only the bounds nodes, states, depth, ticks, crashes, terms, log"));
    Scenario many = three();
    many.nodes = 8;
    const auto report = sim::search(protocol(), many, {.terms = 1, .log = 1});
    ASSERT_FALSE(report.has_value());
    EXPECT_THAT(report.error().context, HasSubstr("up to 7 nodes, not 8"));
}

/// Members that are led by hand to what must never be: the history names it.
class RaftSearchHistory : public ::testing::Test {
  protected:
    static SearchNode member(raft::NodeId id) {
        return SearchNode(Settings{.nodes = 3, .voters = 3}, id, {.terms = 5, .log = 1});
    }
    static void
    tell(SearchNode& node, raft::MessageType type, raft::NodeId from, raft::Index index) {
        raft::Message message;
        message.type = type;
        message.from = from;
        message.to = node.core().id();
        message.term = 1;
        message.index = index;
        node.deliver(message);
        engine::Outbox<raft::Message> sent;
        node.drain(sent);
    }
    /// A copy that has won the first term, as forged votes say.
    static SearchNode elected(const SearchNode& member) {
        SearchNode node = member;
        EXPECT_TRUE(node.expire());
        engine::Outbox<raft::Message> sent;
        node.drain(sent);
        tell(node, raft::MessageType::vote_reply, 3, 0);
        EXPECT_EQ(node.core().role(), raft::Role::leader);
        return node;
    }
    /// The property that the change of the first of three breaks.
    std::string look(const SearchNode& now, const SearchNode& before) {
        const SearchNode other = member(3);
        const std::array<const SearchNode*, 3> nodes{&now, &other, &other};
        const auto found = history_.look(nodes, 0, before);
        return found ? found->property : "";
    }

  private:
    SearchHistory history_{};
};

TEST_F(RaftSearchHistory, TwoLeadersOfATermAreSeen) {
    EXPECT_EQ(look(elected(member(1)), member(1)), "");
    EXPECT_EQ(look(elected(member(2)), member(2)), "one leader a term");
}

TEST_F(RaftSearchHistory, AVoteThatIsTakenBackIsSeen) {
    SearchNode before = member(1);
    tell(before, raft::MessageType::vote, 2, 0);
    SearchNode now = member(1);
    tell(now, raft::MessageType::vote, 3, 0);
    EXPECT_EQ(look(before, member(1)), "");
    EXPECT_EQ(look(now, before), "one vote a term");
    EXPECT_EQ(look(member(1), before), "terms never fall");
}

TEST_F(RaftSearchHistory, ACommitWithoutAQuorumIsSeen) {
    const SearchNode before = elected(member(1));
    EXPECT_EQ(look(before, member(1)), "");
    SearchNode now = before;
    tell(now, raft::MessageType::append_reply, 2, 1); // which has nothing on its disk
    ASSERT_EQ(now.core().commit(), 1U);
    EXPECT_EQ(look(now, before), "what is committed is on a quorum's disks");
}

} // namespace
} // namespace promtact::raft_sim
