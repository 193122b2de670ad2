// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/shrink.hpp>
#include <promtact/sim/sweep.hpp>

#include "fault_draws_internal.hpp"
#include "run/forwarding_session_internal.hpp"

namespace promtact::sim {
namespace pursuit_test {

struct Beat {
    std::uint64_t term = 0;
    std::uint64_t number = 0;      // in its term
    std::uint64_t short_terms = 0; // in a row, just before it
    [[nodiscard]] std::string describe() const { return "beat " + std::to_string(number); }
};

/// A node that hears nothing takes over. It fails after so many leaders in a row that went silent
/// just after they had begun.
class Heir final : public Node<Beat> {
  public:
    explicit Heir(std::uint64_t fatal) : fatal_(fatal) {}
    void on_start() override { set_timer(silence, random(10, 40)); }
    void on_request(const Request& request) override { reject(request); }
    void on_timer(std::uint64_t timer) override {
        if (timer == silence) {
            const bool was_short = last_.number > 0 && last_.number <= 3;
            last_ = {.term = now(), .short_terms = was_short ? last_.short_terms + 1 : 0};
            check(last_.short_terms < fatal_, "terms last");
            set_leader_term(now());
        }
        ++last_.number;
        broadcast(last_);
        set_timer(beat, 1);
    }
    void on_message(NodeId from, const Beat& message) override {
        if (from == id() || message.term <= last_.term - (message.number > last_.number ? 1 : 0))
            return;
        last_ = message;
        set_leader_term(std::nullopt);
        cancel_timer(beat);
        set_timer(silence, random(10, 40));
    }
    [[nodiscard]] std::string describe() const override { return last_.describe(); }

  private:
    static constexpr std::uint64_t silence = 1;
    static constexpr std::uint64_t beat = 2;
    std::uint64_t fatal_;
    Beat last_{.term = 1};
};

Protocol heirs(std::uint64_t fatal) {
    return node_protocol<Heir>("heirs", {}, fatal);
}

Scenario calm(const std::string& faults = "") {
    return *scenario::read_scenario(
        R"({"seed": 1, "nodes": 3, "steps": 600, "faults": [)" + faults + "]}", "s");
}

StrategyOptions plain() {
    return {.kind = StrategyKind::mixed, .faults = 20};
}

std::vector<std::uint64_t> failing_seeds(const StrategyOptions& strategy, std::uint32_t jobs) {
    const auto report = sweep(
        heirs(3), calm(), {.strategy = strategy, .seeds = 200, .jobs = jobs, .keep_going = true});
    std::vector<std::uint64_t> seeds;
    for (const SweepFailure& failure : report->failures)
        seeds.push_back(failure.seed);
    return seeds;
}

TEST(Pursuit, FindsABugOfSeveralFailoversWithAnyNumberOfWorkers) {
    const std::vector<std::uint64_t> seeds = failing_seeds(plain(), 1);
    ASSERT_GE(seeds.size(), 3U);
    EXPECT_EQ(failing_seeds(plain(), 3), seeds);
    EXPECT_TRUE(failing_seeds({.kind = StrategyKind::random, .faults = 20}, 1).empty());

    const Protocol protocol = heirs(3);
    const Case found = plan(plain(), calm(), protocol, seeds.front());
    const auto saved = read_recording(write_recording(record(protocol, found)), "the case");
    ASSERT_TRUE(saved.has_value());
    EXPECT_EQ(saved->outcome.property, "terms last");
    EXPECT_EQ(outcome_of(run_case(protocol, saved->run)), saved->outcome);
    const ShrinkReport shrunk = shrink(protocol, found, {.runs_max = 300});
    EXPECT_EQ(shrunk.small.outcome.property, "terms last");
    EXPECT_LT(shrunk.small.run.scenario.faults.size(), found.scenario.faults.size());
}

TEST(Pursuit, ItsCaseRepeatsTheRunThatItWatched) {
    const Protocol protocol = heirs(100);
    int pursued = 0;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        Case run = plan_by_step(plain(), calm(), protocol, seed);
        const std::optional<RunReport> watched = pursue(plain(), protocol, run);
        EXPECT_TRUE(protocol.problems(run).empty()) << seed;
        if (!watched) continue;
        ++pursued;
        RunReport again = run_case(protocol, run);
        EXPECT_EQ(again.counts.sent, watched->counts.sent) << seed;
        EXPECT_EQ(again.counts.delivered, watched->counts.delivered) << seed;
        again.fault_counts.resize(watched->fault_counts.size());
        EXPECT_EQ(again.fault_counts, watched->fault_counts) << seed;
    }
    EXPECT_GT(pursued, 30);
}

// The session of a protocol that crashes its process is such a one.
TEST(Pursuit, ASessionThatTakesInNoFaultGetsTheSamePlan) {
    class Unaimed final : public ForwardingSession {
        using ForwardingSession::ForwardingSession;
        bool step() override { return inner().step(); }
        void finish(const std::function<bool()>& give_up) override { inner().finish(give_up); }
        bool aim(std::size_t /*fault*/, const Fault& /*resolved*/) override { return false; }
    };
    const Protocol protocol = heirs(2);
    Protocol repeating = protocol;
    repeating.start = [&](const Case& run) {
        return std::make_unique<Unaimed>(protocol.start(run));
    };
    for (std::uint64_t seed = 1; seed <= 12; ++seed) {
        EXPECT_EQ(
            scenario::write_scenario(plan(plain(), calm(), repeating, seed).scenario),
            scenario::write_scenario(plan(plain(), calm(), protocol, seed).scenario));
    }
}

/// Appends records of 2 sectors, and takes each for whole when it starts.
class Logger final : public Node<Beat> {
  public:
    void on_start() override {
        const std::optional<std::string> log = files().read("log");
        if (!log) files().save("log", "");
        check(!log || (log->size() % 1024 == 0 && !log->contains('\0')), "records are whole");
        set_timer(0, 1);
    }
    void on_timer(std::uint64_t timer) override {
        files().append("log", std::string(1024, 'x'));
        files().sync("log");
        set_timer(timer, 2);
    }
    void on_request(const Request& request) override { reject(request); }
    void on_message(NodeId /*from*/, const Beat& /*message*/) override {}
    [[nodiscard]] std::string describe() const override { return {}; }
};

TEST(Pursuit, APlainSweepTearsAWrite) {
    const auto report =
        sweep(node_protocol<Logger>("logger"), calm(), {.strategy = plain(), .seeds = 50});
    ASSERT_EQ(report->failures.size(), 1U);
    EXPECT_EQ(report->failures[0].outcome.property, "records are whole");
}

TEST(Pursuit, KeepsToTheWeightsTheCountAndTheCalmEnd) {
    StrategyOptions options = plain();
    options.faults = 9;
    options.weights = *FaultWeights::parse("pause=1,delay=1");
    const Scenario ordered = calm(R"({"type": "delay", "base": 1, "keepOrder": true})");
    std::ptrdiff_t most = 0;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        std::vector<Fault> added = plan(options, ordered, heirs(100), seed).scenario.faults;
        added.erase(added.begin());
        std::erase_if(added, is_reserved);
        most = std::max(most, std::ssize(added));
        for (const Fault& fault : added) {
            EXPECT_EQ(fault.kind, FaultKind::pause);
            EXPECT_LE(fault.end, Step(480));
        }
    }
    EXPECT_EQ(most, 9);
}

} // namespace pursuit_test
} // namespace promtact::sim
