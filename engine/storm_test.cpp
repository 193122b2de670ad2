// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Protocols that send more than any run can carry: the run is stuck, and the process lives.
#include <array>

#include <gtest/gtest.h>

#include <promtact/engine/engine.hpp>

namespace promtact::engine {
namespace {

/// Node 1 sends so many at its first tick; every message is answered by so many.
struct Storm {
    using Message = Route;
    std::uint64_t first = 1;
    std::uint64_t answers = 0;
    std::array<NodeId, 2> ids{NodeId(1), NodeId(2)};
    std::array<std::uint64_t, 3> wanted{}; // by sender

    [[nodiscard]] std::span<const NodeId> nodes() const { return ids; }
    void tick(NodeId node) {
        if (node == NodeId(1)) wanted[1] += std::exchange(first, 0);
    }
    void deliver(NodeId node, const Route&) { wanted[node.value()] += answers; }
    void drain(NodeId node, Outbox<Route>& outbox) {
        const NodeId other(3 - node.value());
        for (std::uint64_t& left = wanted[node.value()]; left > 0; --left)
            outbox.send({node, other});
    }
    [[nodiscard]] Route route(const Route& message) const { return message; }
    [[nodiscard]] Digest128 digest(const Route&) const { return {}; }
};

std::string end_of(Storm storm, const RunConfig& config) {
    Engine<Storm> engine(storm, config);
    if (engine.run(2)) return "it goes on";
    return std::string(to_string(engine.stop()->verdict)) + ": " + engine.stop()->text;
}

TEST(EngineStorm, ThreeAnswersToEachMessageAreStuck) {
    EXPECT_EQ(
        end_of({.answers = 3}, {}),
        "stuck: more than 1048576 messages from 2 to 1 within one step");
    EXPECT_EQ(end_of({.answers = 3}, {.cascade_max = 99}), "stuck: 100 deliveries within one step");
    EXPECT_EQ(
        end_of({.answers = 1}, {.cascade_max = 3'000'000}),
        "stuck: more than 1048576 messages from 1 to 2 within one step");
}

TEST(EngineStorm, MoreMessagesAtOnceThanALinkCanNameAreStuck) {
    EXPECT_EQ(
        end_of({.first = 1'100'000}, {}),
        "stuck: more than 1048576 messages from 1 to 2 within one step");
    EXPECT_EQ(
        end_of({.first = 1'100'000}, {.key = DecisionKey::index}),
        "stuck: 1000001 deliveries within one step");
}

TEST(EngineStorm, WhatWaitsForAPausedNodeIsUnderWay) {
    const Fault pause{.kind = FaultKind::pause, .a = {NodeId(2)}};
    Storm storm{.first = 40};
    Engine<Storm> engine(storm, {.faults = {pause}, .under_way_max = 50});
    EXPECT_TRUE(engine.run(2));
    storm.first = 40;
    EXPECT_FALSE(engine.run(2));
    EXPECT_EQ(engine.stop()->verdict, Verdict::stuck);
    EXPECT_EQ(engine.stop()->text, "50 messages are in flight");
}

} // namespace
} // namespace promtact::engine
