// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include <promtact/sim/connected_node.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/strategy.hpp>

namespace promtact::sim {
namespace connected_node_test {

struct Numbered {
    std::uint64_t born = 0;   // when its sender started
    std::uint64_t breaks = 0; // disconnections that the sender had seen
    std::uint64_t number = 0; // since the last of them
    [[nodiscard]] std::string describe() const { return std::to_string(number); }
};

/// Node 1 counts to node 2.
class Counter : public ConnectedNode<Numbered> {
  public:
    void on_boot() override {
        next_.born = now();
        if (id() == NodeId(1)) set_timer(0, 1);
    }
    void on_alarm(std::uint64_t /*timer*/) override {
        ++next_.number;
        send(NodeId(2), next_);
        set_timer(0, 2);
    }
    void on_receive(NodeId /*from*/, const Numbered& got) override {
        const auto stream = std::pair(got.born, got.breaks);
        const auto before = std::pair(last_.born, last_.breaks);
        check(stream >= before, "connections do not overlap");
        check(got.number == (stream == before ? last_.number : 0) + 1, "no gap and no copy");
        last_ = got;
        reach("received");
    }
    void on_disconnect(NodeId /*peer*/) override {
        next_ = {next_.born, next_.breaks + 1, 0};
        reach("disconnected");
    }
    void on_request(const Request& request) override { reject(request); }
    [[nodiscard]] std::string describe() const override { return last_.describe(); }

  private:
    Numbered next_{};
    Numbered last_{};
};

/// The same over plain messages, which may be lost.
class PlainCounter : public Node<Numbered> {
  public:
    void on_start() override { set_timer(0, 1); }
    void on_timer(std::uint64_t /*timer*/) override {
        if (id() == NodeId(1)) send(NodeId(2), {.number = now()});
        set_timer(0, 1);
    }
    void on_message(NodeId /*from*/, const Numbered& got) override {
        check(got.number > std::exchange(last_, got.number), "in order");
    }
    void on_request(const Request& request) override { reject(request); }
    [[nodiscard]] std::string describe() const override { return ""; }

  private:
    std::uint64_t last_ = 0;
};

Protocol counter() {
    return node_protocol<Counter>("counter", {.goals = {"received", "disconnected"}});
}

TEST(ConnectedNode, DeliversAPrefixInOrderUnderEveryDrawnFault) {
    const Scenario scenario{.nodes = 2, .steps = 400};
    const StrategyOptions swarm{.kind = StrategyKind::swarm, .faults = 6};
    std::uint64_t received = 0;
    std::uint64_t disconnected = 0;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        const RunReport report = run_case(counter(), plan(swarm, scenario, counter(), seed));
        ASSERT_FALSE(report.stop.has_value()) << "seed " << seed << ": " << report.text;
        received += report.goals[0].times;
        disconnected += report.goals[1].times;
    }
    EXPECT_GT(received, 60U * 100);
    EXPECT_GT(disconnected, 0U);
}

TEST(ConnectedNode, AShortPartitionDelaysAndALongOneDisconnects) {
    for (const std::uint64_t length : {100U, 500U}) {
        Case run{.scenario = {.nodes = 2, .steps = 700}};
        run.scenario.faults.push_back(
            {.kind = FaultKind::isolate,
             .start = Step(50),
             .end = Step(50 + length),
             .a = {NodeId(2)}});
        const RunReport report = run_case(counter(), run);
        ASSERT_FALSE(report.stop.has_value()) << report.text;
        EXPECT_EQ(report.goals[1].times, length == 100 ? 0U : 1U);
        EXPECT_EQ(report.goals[0].times >= 349, length == 100);
    }
}

TEST(ConnectedNode, StaysInOrderAcrossAPauseOfTheReceiver) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        Case run{.scenario = {.seed = seed, .nodes = 2, .steps = 300, .max_delay = {seed % 5}}};
        run.scenario.faults.push_back(
            {.kind = FaultKind::pause,
             .start = Step(50),
             .end = Step(90 + seed),
             .a = {NodeId(2)}});
        const RunReport report = run_case(counter(), run);
        ASSERT_FALSE(report.stop.has_value()) << "seed " << seed << ": " << report.text;
        EXPECT_GE(report.goals[0].times, 145U);
        EXPECT_EQ(report.goals[1].times, 0U);
    }
}

TEST(KeepOrder, HoldsUnderSwarm) {
    const Protocol plain = node_protocol<PlainCounter>("plain");
    const FaultDuration two{FaultDuration::Unit::steps, 2};
    const auto failures = [&](bool keep_order) {
        Scenario scenario{.nodes = 2, .steps = 200};
        scenario.faults.push_back(
            {.kind = FaultKind::delay,
             .params = DelayParams{.base = two, .keep_order = keep_order}});
        const StrategyOptions swarm{.kind = StrategyKind::swarm, .faults = 4};
        int count = 0;
        for (std::uint64_t seed = 1; seed <= 40; ++seed)
            count += run_case(plain, plan(swarm, scenario, plain, seed)).stop ? 1 : 0;
        return count;
    };
    EXPECT_EQ(failures(true), 0);
    EXPECT_GT(failures(false), 0);
}

} // namespace connected_node_test
} // namespace promtact::sim
