// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/sim/connected_node.hpp>
#include <promtact/sim/model.hpp>
#include <promtact/sim/testing/node_harness.hpp>
#include <promtact/sim/workloads.hpp>

namespace promtact::sim {
namespace single_node_test {

struct Vote {
    std::uint64_t term = 0;
    bool granted = false;
    [[nodiscard]] std::string describe() const { return "vote " + std::to_string(term); }
};

/// Grants one vote per term, and asks for votes when it has heard nothing for 10 ticks.
class Voter : public Node<Vote> {
  public:
    explicit Voter(bool syncs = true) : syncs_(syncs) {}

    void on_start() override {
        term = from_bytes<std::uint64_t>(files().read("term")).value_or(0);
        set_timer(0, 10);
    }
    void on_timer(std::uint64_t /*timer*/) override { broadcast({term + 1}); }
    void on_message(NodeId from, const Vote& vote) override {
        check(vote.term > 0, "terms begin at 1");
        if (vote.granted && from != id()) set_leader_term(vote.term);
        if (vote.granted || vote.term <= term) return;
        term = vote.term;
        if (syncs_) {
            files().save("term", to_bytes(term));
        } else {
            files().write("term", to_bytes(term));
        }
        send(from, {term, true});
    }
    void on_request(const Request& request) override {
        if (request.command == Command::read) return reply(request, term);
        if (request.command != Command::write) return reject(request);
        append_async("log", to_bytes(request.value), [this, request] { reply(request); });
    }
    AdminAnswer on_admin(const AdminOperation& operation) override {
        if (operation.name == "stray") send(NodeId(9), {1});
        if (operation.name != "crash") return AdminAnswer::decline;
        crash_here();
        return AdminAnswer::accept;
    }
    [[nodiscard]] std::string describe() const override { return "term " + std::to_string(term); }

    std::uint64_t term = 0;

  private:
    bool syncs_;
};

TEST(NodeHarness, AVoteSurvivesAPowerCut) {
    sim::NodeHarness<Voter> node;
    node.receive(NodeId(2), {.term = 5});
    const auto sent = node.take_sent();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].to, NodeId(2));
    EXPECT_TRUE(sent[0].message.granted);

    node.restart();
    EXPECT_EQ(node->describe(), "term 5");
    node.receive(NodeId(3), {.term = 5});
    EXPECT_TRUE(node.take_sent().empty());
}

TEST(NodeHarness, ARestartLosesAllThatWasNotSynced) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        NodeHarness<Voter> node(
            {.seed = seed, .files = {{"empty", ""}, {"term", to_bytes(std::uint64_t{3})}}}, {},
            false);
        node.receive(NodeId(2), {.term = 5});
        node.request({.command = Command::write});
        EXPECT_EQ(node.files().read("term"), to_bytes(std::uint64_t{5}));
        node.restart();
        EXPECT_EQ(node->term, 3U);
        EXPECT_EQ(node.files().list(), (std::vector<std::string>{"empty", "term"}));
    }
}

TEST(NodeHarness, ATimerFiresOnItsTickAndTheNodeHearsItself) {
    NodeHarness<Voter> node({.id = NodeId(2), .nodes = 4});
    node.advance(9);
    EXPECT_TRUE(node.take_sent().empty());
    node.advance(1);
    EXPECT_EQ(node.now(), 11U);
    std::vector<NodeId> receivers;
    for (const auto& one : node.take_sent())
        receivers.push_back(one.to);
    EXPECT_EQ(receivers, (std::vector{NodeId(1), NodeId(3), NodeId(4)}));
    EXPECT_EQ(node->term, 1U);
    EXPECT_EQ(node.leader_term(), std::nullopt);
    node.receive(NodeId(3), {1, true});
    EXPECT_EQ(node.leader_term(), 1U);
}

TEST(NodeHarness, WithSlowSyncsAMessageWaitsForThem) {
    NodeHarness<Voter> node({.settings = {{"syncSteps", 2}}});
    node.receive(NodeId(2), {.term = 5});
    node.receive(NodeId(3), {.term = 6});
    node.advance(3);
    EXPECT_TRUE(node.take_sent().empty());
    node.advance(1); // save() syncs the file and the directory
    EXPECT_EQ(node.take_sent().size(), 1U);
    node.restart();
    EXPECT_EQ(node->term, 5U);
    EXPECT_TRUE(node.take_sent().empty());
}

TEST(NodeHarness, ARequestIsAnsweredRejectedOrLostInACrash) {
    NodeHarness<Voter> node;
    const Request read = node.request({.command = Command::read});
    const Request removal = node.request({.command = Command::remove});
    std::vector<Answer> answers = node.take_answers();
    ASSERT_EQ(answers.size(), 2U);
    EXPECT_EQ(std::pair(answers[0].id, answers[0].value), std::pair(read.id, std::optional(0UL)));
    EXPECT_EQ(std::pair(answers[1].id, answers[1].done), std::pair(removal.id, false));
    EXPECT_NE(read.id, removal.id);

    node.request({.command = Command::write, .value = 7});
    EXPECT_TRUE(node.take_answers().empty());
    node.advance(3);
    EXPECT_TRUE(node.take_answers().at(0).done);

    node.request({.command = Command::write, .value = 8});
    node.restart();
    EXPECT_TRUE(node.take_answers().at(0).unknown);
}

TEST(NodeHarness, AnOperationMayCrashTheNode) {
    NodeHarness<Voter> node({}, {.operations = {"crash", "other"}}, false);
    node.receive(NodeId(2), {.term = 5});
    EXPECT_EQ(node.admin({"other"}), AdminAnswer::decline);
    EXPECT_EQ(node->term, 5U);
    EXPECT_EQ(node.admin({"crash"}), AdminAnswer::postpone); // its answer came after the crash
    EXPECT_EQ(node->term, 0U);
}

TEST(NodeHarness, AViolationReachesTheTest) {
    std::vector<std::string> seen;
    const auto note = [&seen](const std::string& property, const std::string& text) {
        seen.push_back(property + ": " + text);
    };
    NodeHarness<Voter> node({.on_violation = note});
    node.receive(NodeId(2), {.term = 0});
    node.admin({"stray"});
    EXPECT_EQ(
        seen, (std::vector<std::string>{
                  "terms begin at 1: violated on node 1",
                  "sim::Node is used correctly: a message to node 9, which does not exist"}));
}

TEST(NodeHarnessDeathTest, AViolationThatNobodyTakesEndsTheProgram) {
    EXPECT_DEATH(NodeHarness<Voter>().receive(NodeId(2), {}), "violated \"terms begin at 1\"");
    EXPECT_DEATH(NodeHarness<Voter>().receive(NodeId(4), {1}), "from_another_node");
    EXPECT_DEATH(Voter(), "node_harness");
}

/// A set over connections, which tells the others of each element and echoes what it hears.
class Teller : public ModelNode<SetModel, ConnectedNode<Vote>> {
  public:
    void on_boot() override {}
    void on_alarm(std::uint64_t /*timer*/) override {}
    void on_receive(NodeId from, const Vote& vote) override {
        elements_.push_back(static_cast<std::int64_t>(vote.term));
        if (from != id()) send(from, {vote.term, true});
    }
    void on_disconnect(NodeId /*peer*/) override { check(false, "connections last"); }
    void on_operation(const Request& request, const Input& input) override {
        if (input.read) return reply(request, {elements_});
        broadcast({static_cast<std::uint64_t>(input.element)});
        reply(request, {});
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    std::vector<std::int64_t> elements_{};
};

TEST(NodeHarness, ATestSeesOperationsAndMessagesWithoutTheirCarriers) {
    NodeHarness<Teller> node;
    node.operation({.element = 4});
    const auto sent = node.take_sent();
    ASSERT_EQ(sent.size(), 2U);
    EXPECT_EQ(std::pair(sent[1].to, sent[1].message.term), std::pair(NodeId(3), 4UL));
    node.advance(1000); // longer than a connection waits for an acknowledgement
    EXPECT_TRUE(node.take_sent().empty());

    node.receive(NodeId(2), {.term = 6});
    EXPECT_TRUE(node.take_sent().at(0).message.granted);
    node.operation({.read = true});
    EXPECT_EQ(
        node.output_of(node.take_answers().at(1)).elements, (std::vector<std::int64_t>{4, 6}));

    node.restart();
    node.receive(NodeId(2), {.term = 7});
    EXPECT_EQ(node.take_sent().at(0).message.term, 7U);
}

/// Keeps one string, whatever the key.
class Note : public ModelNode<StringMap, Node<Vote>> {
  public:
    void on_start() override {}
    void on_timer(std::uint64_t /*timer*/) override {}
    void on_message(NodeId /*from*/, const Vote& /*vote*/) override {}
    void on_operation(const Request& request, const Input& input) override {
        if (request.command == Command::read) return reply(request, {text_});
        text_ = input.key + input.value;
        reply(request, {});
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    std::optional<std::string> text_{};
};

TEST(NodeHarness, AStringMapGetsAndAnswersTheStringsOfTheTest) {
    NodeHarness<Note> node;
    node.operation({Command::write, "a/", "x\n"});
    node.operation({.key = "a/"});
    const std::vector<Answer> answers = node.take_answers();
    EXPECT_EQ(node.output_of(answers.at(0)), StringMap::Output{});
    EXPECT_EQ(node.output_of(answers.at(1)).value, "a/x\n");
}

} // namespace single_node_test
} // namespace promtact::sim
