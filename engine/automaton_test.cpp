// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The search over nodes that share nothing, on two nodes small enough to count by hand: a client
// lets node 1 count, and node 2 hears of it.
#include <stdexcept>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/engine/automaton_explorer.hpp>

namespace promtact::engine {
namespace automaton_test {

using ::testing::HasSubstr;

struct Said {
    NodeId from{}, to{};
    std::uint64_t number = 0;
};

struct CounterMistakes {
    bool forgets = false; // a copy lacks what was heard
    bool throws = false;  // when 2 arrives
    NodeId to{2};         // of what node 1 says
    bool greets = false;  // as time passes, node 1 says 100
};

class Counter {
  public:
    using Message = Said;
    Counter(NodeId id, std::uint64_t most, CounterMistakes mistakes)
        : id_(id), most_(most), mistakes_(mistakes) {}
    Counter(const Counter& other)
        : heard(other.mistakes_.forgets ? 0 : other.heard), id_(other.id_), most_(other.most_),
          mistakes_(other.mistakes_), counted_(other.counted_) {}
    Counter& operator=(const Counter&) = delete;
    ~Counter() = default;

    void deliver(const Said& said) {
        if (mistakes_.throws && said.number == 2) throw std::runtime_error("no two");
        heard = said.number;
    }
    void tick() {
        if (mistakes_.greets && id_ == NodeId(1)) out_.push_back({id_, mistakes_.to, 100});
    }
    bool expire() { return false; }
    bool command() {
        if (id_ != NodeId(1) || counted_ == most_) return false;
        out_.push_back({id_, mistakes_.to, ++counted_});
        return true;
    }
    void restart() { heard = 0; }
    void drain(Outbox<Said>& outbox) {
        for (const Said& said : out_)
            outbox.send(said);
        out_.clear();
    }
    [[nodiscard]] Digest128 fingerprint() const { return {id_.value() << 16 | counted_, heard}; }
    [[nodiscard]] Digest128 view() const { return {0, heard}; }
    [[nodiscard]] static bool is_over(const Said&) { return false; }
    [[nodiscard]] static Route route(const Said& said) { return {said.from, said.to}; }
    [[nodiscard]] static Digest128 digest(const Said& said) { return {0, said.number}; }
    [[nodiscard]] static std::string describe(const Said& said) {
        return "it is " + std::to_string(said.number);
    }
    [[nodiscard]] std::string describe() const { return "heard " + std::to_string(heard); }

    std::uint64_t heard = 0;

  private:
    NodeId id_;
    std::uint64_t most_;
    CounterMistakes mistakes_;
    std::uint64_t counted_ = 0;
    std::vector<Said> out_{};
};

/// Remembers the highest number that was heard, and may forbid something.
struct Highest {
    enum class Forbids { nothing, falling, hundred };
    Forbids forbids = Forbids::nothing;
    std::uint64_t number = 0;

    std::optional<Finding>
    look(std::span<const Counter* const> nodes, std::size_t changed, const Counter& before) {
        const std::uint64_t heard = nodes[changed]->heard;
        number = std::max(number, heard);
        if (forbids == Forbids::falling && heard < before.heard)
            return Finding{"numbers rise", {.text = std::to_string(heard), .key = "falls"}};
        if (forbids == Forbids::hundred && heard == 100)
            return Finding{"nobody hears 100", {.text = "it was heard", .key = "100"}};
        return std::nullopt;
    }
    [[nodiscard]] Digest128 fingerprint() const { return {0, number}; }
};

ExploreReport explore(
    std::uint64_t most, const ExploreBounds& bounds, CounterMistakes mistakes = {},
    Highest::Forbids forbids = Highest::Forbids::nothing) {
    const std::vector<NodeId> ids{NodeId(1), NodeId(2)};
    std::vector<Counter> nodes;
    nodes.reserve(ids.size());
    for (const NodeId id : ids)
        nodes.emplace_back(id, most, mistakes);
    AutomatonExplorer<Counter, Highest> explorer(ids, nodes, Highest{forbids}, bounds);
    explorer.goal("somebody hears 2", [](const Highest& highest) { return highest.number >= 2; });
    return explorer.run();
}

/// Node 1 has counted to c, node 2 has heard h last and at most m, each of them 0 to 2.
TEST(AutomatonExplorer, CountsWhatCanBeCountedByHand) {
    const ExploreReport report = explore(2, {});
    EXPECT_EQ(report.verdict, Verdict::pass) << report.text;
    // c, h and m: 000 100 111 200 211 222 212
    EXPECT_EQ(report.distinct, 7U);
    EXPECT_EQ(report.frontier, 0U);
    EXPECT_EQ(report.goals.front().depth, 3U) << "count, count, hear";
    // Once it has forgotten, it may hear everything again: 101 111 201 211 202 212 222
    EXPECT_EQ(explore(2, {.crashes = 1}).distinct, 7U + 7U);
}

TEST(AutomatonExplorer, MessagesArriveLateAndAgain) {
    const ExploreReport report = explore(3, {}, {}, Highest::Forbids::falling);
    ASSERT_EQ(report.verdict, Verdict::fail);
    EXPECT_EQ(report.property, "numbers rise");
    EXPECT_EQ(report.path.size(), 4U) << "count, count, hear 2, hear 1";
    EXPECT_EQ(report.path.back().words, "it is 1");
    EXPECT_EQ(report.path.back().from, NodeId(1));
}

/// What a node sends without being changed takes no action of the search, but is in the story.
TEST(AutomatonExplorer, APathSaysWhoSentWhatArrives) {
    const ExploreReport report =
        explore(1, {.ticks = 0}, {.greets = true}, Highest::Forbids::hundred);
    ASSERT_EQ(report.verdict, Verdict::fail) << report.text;
    ASSERT_EQ(report.path.size(), 2U);
    EXPECT_EQ(report.path[0].kind, ActionKind::tick);
    EXPECT_EQ(report.path[1].kind, ActionKind::deliver);
}

TEST(AutomatonExplorer, WhatIsLeftIsSaid) {
    const ExploreReport states = explore(3, {.states = 5});
    EXPECT_EQ(states.verdict, Verdict::budget_exhausted);
    EXPECT_EQ(states.text, "more than 5 states");
    const ExploreReport depth = explore(3, {.depth = 2});
    EXPECT_EQ(depth.verdict, Verdict::budget_exhausted);
    EXPECT_GT(depth.frontier, 0U);
    EXPECT_EQ(explore(1, {}).verdict, Verdict::vacuous) << "nobody hears 2";
    EXPECT_EQ(explore(2, {.ticks = 1}).text, "never happened: tick");
}

TEST(AutomatonExplorer, MistakesOfNodesAreNamed) {
    const ExploreReport thrown = explore(2, {}, {.throws = true});
    EXPECT_EQ(thrown.verdict, Verdict::error);
    EXPECT_EQ(thrown.text, "a node threw: no two");
    const ExploreReport misrouted = explore(2, {}, {.to = NodeId(7)});
    EXPECT_EQ(misrouted.verdict, Verdict::error);
    EXPECT_THAT(misrouted.text, HasSubstr("from 1 to 7, which is no node"));
    const ExploreReport forgetful = explore(2, {}, {.forgets = true});
    EXPECT_EQ(forgetful.verdict, Verdict::error) << forgetful.text;
    EXPECT_EQ(forgetful.text, "a copy of a node is not whole");
}

} // namespace automaton_test
} // namespace promtact::engine
