// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a node that is paused misses, and what it hears later.
#include <utility>

#include <gtest/gtest.h>

#include <promtact/engine/engine.hpp>
#include <promtact/engine/testing/ring.hpp>

namespace promtact::engine {
namespace pause_test {

using testing::Ring;

/// Of node 2.
Fault during(std::uint64_t start, std::uint64_t end, FaultKind kind) {
    return {
        .kind = kind,
        .start = Step(start),
        .end = Step(end),
        .a = {NodeId(2)},
        .params = default_params(kind)};
}

struct Trial {
    explicit Trial(std::vector<Fault> faults)
        : ring({.nodes = 4}), engine(ring, {.faults = std::move(faults)}) {}
    Ring ring;
    Engine<Ring> engine;
};

TEST(EnginePause, APausedNodeHearsLater) {
    Trial run({during(20, 60, FaultKind::pause)});
    run.engine.run(59);
    const auto paused = run.ring.node(NodeId(2));
    EXPECT_EQ(paused.received, 9U);
    EXPECT_EQ(paused.sent, 9U);
    run.engine.run(41);
    EXPECT_EQ(run.ring.node(NodeId(2)).received, 50U) << "nothing is lost";
    EXPECT_EQ(run.engine.counts().purged, 0U);
}

TEST(EnginePause, ACutIsJudgedWhenAMessageArrivesNotWhenItIsHeard) {
    // Node 1 sends at every second step; each takes 10 steps. Node 2 is paused in [100, 200).
    const auto heard = [](std::uint64_t cut_from, std::uint64_t cut_until) {
        Fault slow = during(1, 300, FaultKind::delay);
        slow.a = {NodeId(1)};
        slow.params = DelayParams{.base = {.count = 10}};
        Fault cut = during(cut_from, cut_until, FaultKind::link);
        cut.a = {NodeId(1)};
        cut.b = {NodeId(2)};
        Trial run({slow, cut, during(100, 200, FaultKind::pause)});
        run.engine.run(200);
        return run.ring.node(NodeId(2)).received;
    };
    EXPECT_EQ(heard(290, 300), 95U) << "sent up to step 190";
    EXPECT_EQ(heard(100, 101), 95U - 2U) << "one arrives there, one is sent there";
    EXPECT_EQ(heard(100, 150), 95U - 30U) << "what was sent from step 90 to 148";
    EXPECT_EQ(heard(199, 205), 95U - 1U) << "what waits at the node is not on the link any more";
}

/// Answers at once whoever asks it, with how often node 2 was ticked.
class Desk : public Ring {
  public:
    using Ring::Ring;
    void tick(NodeId id) {
        Ring::tick(id);
        ticks += id == NodeId(2) ? 1 : 0;
    }
    void submit(NodeId, const ClientOperation& operation) {
        answers.push_back({.client = operation.client, .id = operation.id, .value = ticks});
    }
    void take_answers(NodeId, std::vector<ClientAnswer>& all) {
        all.insert(all.end(), answers.begin(), answers.end());
        answers.clear();
    }
    std::uint64_t ticks = 0;
    std::vector<ClientAnswer> answers{};
};

TEST(EnginePause, APausedNodeAnswersNobodyBeforeItGoesOn) {
    const auto answers_at_50_and_60 = [](std::vector<Fault> faults) {
        Desk desk({.nodes = 2});
        Engine<Desk> engine(desk, {.faults = std::move(faults)});
        engine.run(50);
        EXPECT_TRUE(engine.submit(NodeId(2), {.client = 1, .id = 7}));
        EXPECT_TRUE(engine.collect());
        const std::size_t at_50 = engine.take_answers().size();
        engine.run(10);
        const auto at_60 = engine.take_answers();
        EXPECT_TRUE(at_60.empty() || at_60[0].value == 20U) << "it sees the time first";
        return std::pair(at_50, at_60.size());
    };
    const Fault pause = during(20, 60, FaultKind::pause);
    const Fault crash = during(55, 60, FaultKind::crash);
    EXPECT_EQ(answers_at_50_and_60({}), std::pair(std::size_t{1}, std::size_t{0}));
    EXPECT_EQ(answers_at_50_and_60({pause}), std::pair(std::size_t{0}, std::size_t{1}));
    EXPECT_EQ(answers_at_50_and_60({pause, crash}), std::pair(std::size_t{0}, std::size_t{0}));
}

TEST(EnginePause, APausedNodeIsToldHowLongItWas) {
    const auto missed = [](std::vector<Fault> faults) {
        Trial run(std::move(faults));
        run.engine.run(100);
        return run.ring.node(NodeId(2)).missed;
    };
    const Fault pause = during(20, 60, FaultKind::pause);
    Fault fast = during(1, 100, FaultKind::clock);
    fast.params = ClockParams{.rate_ppm = 500'000};
    EXPECT_EQ(missed({}), 0U);
    EXPECT_EQ(missed({pause}), 40U);
    EXPECT_EQ(missed({pause, fast}), 60U) << "ticks are those of its own clock";
    EXPECT_EQ(missed({pause, during(30, 40, FaultKind::crash)}), 20U)
        << "what went before a crash is forgotten";
}

} // namespace pause_test
} // namespace promtact::engine
