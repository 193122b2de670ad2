// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A failure that needs a request at one exact step, among hundreds that it does not need.
#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/shrink.hpp>

#include "report/report_internal.hpp"

namespace promtact::sim {
namespace timed_failure_test {

using ::testing::HasSubstr;

struct Relayed {
    std::string word{};
    Request request{};
    std::optional<std::uint64_t> value{};
    [[nodiscard]] std::string describe() const { return word + " " + std::to_string(request.id); }
};

/// Node 1 has the register, and the others forward to it. In step 150 its reads find nothing.
class Relay : public Node<Relayed> {
  public:
    void on_start() override { set_timer(0, 1); }
    void on_timer(std::uint64_t) override {
        broadcast({.word = "ping " + std::string(1 + now() % 20, 'g')});
        set_timer(0, 1);
    }
    void on_request(const Request& request) override { send(NodeId(1), {"forward", request}); }
    void on_message(NodeId from, const Relayed& message) override {
        if (message.word == "result") reply(message.request, message.value);
        if (message.word != "forward") return;
        if (message.request.command == Command::write) value_ = message.request.value;
        send(from, {"result", message.request, now() == 150 ? std::nullopt : value_});
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    std::optional<std::uint64_t> value_{};
};

TEST(TimedFailure, ShrinksToTheRequestsThatItNeedsAndIsToldOnOneScreen) {
    const Protocol protocol = node_protocol<Relay>("relay");
    Case run{
        .scenario = *scenario::read_scenario(
            R"({"seed": 1, "nodes": 3, "steps": 200, "maxDelay": 2,
                     "workload": {"clients": 5, "keys": 1, "compareAndSets": 0}})",
            "s")};
    while (run_case(protocol, run).verdict != engine::Verdict::fail)
        ASSERT_LT(++run.scenario.seed, 20U);

    const std::string story = story_of(protocol, record(protocol, run));
    EXPECT_LE(std::ranges::count(story, '\n'), 40) << story;
    EXPECT_THAT(story, HasSubstr("events that led to the failure"));
    EXPECT_THAT(story, ::testing::ContainsRegex("\\* step [^\n]*read k1 = nil"));
    EXPECT_THAT(story, HasSubstr("forward"));

    const ShrinkReport report = shrink(protocol, run, {.runs_max = 400});
    EXPECT_GT(report.before.commands, 100U);
    EXPECT_EQ(report.after.commands, 2U);
    const auto saved = read_recording(write_recording(report.small), "the shrunk case");
    ASSERT_TRUE(saved);
    const RunReport again = run_case(protocol, saved->run);
    EXPECT_EQ(again.verdict, engine::Verdict::fail);
    EXPECT_EQ(again.clients.operations, 2U);
}

} // namespace timed_failure_test
} // namespace promtact::sim
