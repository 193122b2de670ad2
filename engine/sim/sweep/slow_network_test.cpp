// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fstream>
#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/sim/node.hpp>
#include <promtact/sim/testing/gtest.hpp>

#include "temporary_directory.hpp"

namespace promtact::sim {
namespace slow_network_test {

using ::testing::HasSubstr;

struct Ping {
    std::uint64_t request = 0;
    bool returns = false;
    [[nodiscard]] std::string describe() const {
        return (returns ? "pong " : "ping ") + std::to_string(request);
    }
};

/// Answers a read of the empty register after a round trip to the other node, or rejects it after
/// a timeout. With `gives_up`, many timeouts in a row end its service for good.
class Pinger : public Node<Ping> {
  public:
    explicit Pinger(bool gives_up) : gives_up_(gives_up) {}
    void on_start() override {}
    void on_request(const Request& request) override {
        if (gives_up_ && timeouts_ >= 12) return reject(request);
        open_[request.id] = request;
        set_timer(request.id, 6);
        send(NodeId(3 - id().value()), {.request = request.id});
    }
    void on_message(NodeId from, const Ping& ping) override {
        if (!ping.returns) return send(from, {.request = ping.request, .returns = true});
        if (const auto found = open_.extract(ping.request)) {
            timeouts_ = 0;
            reply(found.mapped());
        }
    }
    void on_timer(std::uint64_t request) override {
        if (const auto found = open_.extract(request)) {
            ++timeouts_;
            reject(found.mapped());
        }
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    bool gives_up_;
    std::uint64_t timeouts_ = 0;
    std::map<std::uint64_t, Request> open_{};
};

class SlowNetwork : public ::testing::Test {
  protected:
    static Protocol pingers(bool gives_up) {
        return node_protocol<Pinger>("pingers", {.answer_within = 60}, gives_up);
    }
    Captured swarm(bool gives_up, int delay, const std::string& jobs = "1") {
        const std::string file = temporary_.path() / "scenario.json";
        std::ofstream(file) << R"({"seed": 1, "steps": 300, "nodes": 2, "maxDelay": )" << delay
                            << R"(, "workload": {"clients": 2, "reads": 1000000}})";
        return run_captured(
            run_sweep, pingers(gives_up),
            {"-c", file, "--strategy", "swarm", "--runs", "20", "--jobs", jobs, "--corpus", found_,
             "--shrink-runs", "300", "--shrink-time", "20000s"});
    }

    test_support::TemporaryDirectory temporary_{};
    std::string found_ = temporary_.path() / "found";
};

TEST_F(SlowNetwork, ADelayThatTheSweepChoseDoesNotFailACorrectProtocol) {
    const Captured swept = swarm(false, 2);
    EXPECT_EQ(swept.exit, 0) << swept.output;
    EXPECT_THAT(swept.output, HasSubstr("runs      pass 20\n"));
}

TEST_F(SlowNetwork, SeedsAreRepeatedAlikeWithAnyNumberOfJobs) {
    const auto work = [this](const std::string& jobs) {
        const std::string output = swarm(false, 2, jobs).output;
        const std::size_t begin = output.find("work      ");
        return output.substr(begin, output.find(" deliveries") - begin);
    };
    const std::string alone = work("1");
    EXPECT_THAT(alone, ::testing::Not(HasSubstr(" 6000 steps")));
    EXPECT_EQ(work("3"), alone);
}

TEST_F(SlowNetwork, ADelayOfTheScenarioDoes) {
    const Captured swept = swarm(false, 40);
    EXPECT_EQ(swept.exit, 1);
    EXPECT_THAT(swept.output, HasSubstr("verdict   stuck"));
}

TEST_F(SlowNetwork, AStallThatOutlastsTheDelayFailsAndItsShrunkCasePassesOnceFixed) {
    const Captured swept = swarm(true, 2);
    EXPECT_THAT(swept.output, HasSubstr("verdict   stuck"));
    EXPECT_FALSE(regressions_pass(pingers(true), found_));
    EXPECT_TRUE(regressions_pass(pingers(false), found_)) << swept.output;
}

} // namespace slow_network_test
} // namespace promtact::sim
