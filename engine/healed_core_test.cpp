// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include <promtact/engine/healed_core.hpp>

namespace promtact::engine {
namespace healed_core_test {

std::vector<NodeId> ids(std::initializer_list<std::uint32_t> numbers) {
    std::vector<NodeId> all;
    for (const std::uint32_t number : numbers)
        all.emplace_back(number);
    return all;
}

const std::vector<NodeId> five = ids({1, 2, 3, 4, 5});

Fault fault(
    FaultKind kind, std::vector<NodeId> a, std::vector<NodeId> b, Step start, Step end,
    FaultParams params = {}) {
    return {
        .kind = kind,
        .start = start,
        .end = end,
        .a = std::move(a),
        .b = std::move(b),
        .params = std::move(params)};
}

std::optional<HealedCore> core_of(std::vector<Fault> faults) {
    return healed_core({.faults = std::move(faults)}, five);
}

TEST(HealedCore, IsEverybodyOnceFaultsHaveEnded) {
    EXPECT_EQ(core_of({})->nodes, five);
    EXPECT_EQ(core_of({})->from, Step(0));
    const auto core = core_of(
        {fault(FaultKind::crash, ids({1}), {}, Step(10), Step(70)),
         fault(FaultKind::restart, ids({2}), {}, Step(90), end_of_run)});
    EXPECT_EQ(core->nodes, five);
    EXPECT_EQ(core->from, Step(91));
}

TEST(HealedCore, LeavesOutWhomALastingFaultNames) {
    const auto core = core_of(
        {fault(FaultKind::crash, ids({2}), {}, Step(100), end_of_run),
         fault(FaultKind::pause, ids({1}), {}, Step(5), Step(20))});
    EXPECT_EQ(core->nodes, ids({1, 3, 4, 5}));
    EXPECT_EQ(core->from, Step(100)) << "before it begins nobody is hindered by it";
    EXPECT_TRUE(core->contains(NodeId(1)));
    EXPECT_FALSE(core->contains(NodeId(2)));
}

TEST(HealedCore, LeavesOutTheSmallerOfTwoSides) {
    const auto cut = [](std::vector<NodeId> a, std::vector<NodeId> b) {
        return core_of({fault(FaultKind::link, std::move(a), std::move(b), Step(1), end_of_run)});
    };
    EXPECT_EQ(cut(ids({2, 3, 4, 5}), ids({1}))->nodes, ids({2, 3, 4, 5}));
    EXPECT_EQ(cut(ids({5}), ids({1, 2, 3, 4}))->nodes, ids({1, 2, 3, 4}));
    EXPECT_EQ(cut({}, ids({3}))->nodes, ids({1, 2, 4, 5})) << "an empty side is everybody";
    EXPECT_FALSE(cut({}, {}).has_value()) << "everybody is hindered";
}

TEST(HealedCore, TakesBackgroundForWhatItIs) {
    EXPECT_EQ(
        core_of({fault(FaultKind::loss, {}, {}, Step(1), end_of_run, LossParams{})})->nodes, five);
    EXPECT_FALSE(healed_core({.heals = false}, five).has_value());
    EXPECT_FALSE(healed_core({.drop = Ppm(Ppm::one)}, five).has_value()) << "nothing ever arrives";
}

TEST(HealedCore, WaitsForWhatOutlastsItsWindow) {
    const auto healed = [](FaultKind kind, Step end, const FaultParams& params) {
        const RunConfig config{
            .tick_ns = 1000, .faults = {fault(kind, ids({1}), {}, Step(100), end, params)}};
        const std::optional<Step> at = healed_at(config);
        EXPECT_EQ(healed_core(config, five)->from, at.value_or(Step(100)));
        EXPECT_EQ(healed_core(config, five)->contains(NodeId(1)), at.has_value());
        return at;
    };
    const DiskParams slow{DiskFault::slow, Ppm(Ppm::one), {.count = 500}};
    EXPECT_EQ(healed(FaultKind::disk, Step(110), slow), Step(610));
    EXPECT_EQ(healed(FaultKind::disk, Step(110), DiskParams{}), Step(110));
    EXPECT_EQ(healed(FaultKind::clock, Step(101), ClockParams{0, -2'000'000}), Step(2100));
    EXPECT_EQ(healed(FaultKind::clock, Step(101), ClockParams{0, 2'000'000}), Step(101));
    EXPECT_EQ(healed(FaultKind::clock, Step(110), ClockParams{-1'000'000, -5000}), Step(115));
    EXPECT_EQ(healed(FaultKind::clock, end_of_run, ClockParams{-500'000, -5000}), Step(110));
    EXPECT_EQ(healed(FaultKind::clock, end_of_run, ClockParams{-500'000, 0}), Step(0));
    EXPECT_EQ(healed(FaultKind::clock, end_of_run, ClockParams{-1'000'000, 0}), std::nullopt);
    EXPECT_EQ(healed_at({.drop = Ppm(Ppm::one)}), std::nullopt);
}

} // namespace healed_core_test
} // namespace promtact::engine
