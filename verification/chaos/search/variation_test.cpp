// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How a search varies the load and the settings, on a model. load_test.py runs real processes.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include <promtact/search/search.hpp>

#include "temporary_directory.hpp"
#include "trials_internal.hpp"

namespace promtact::chaos::variation_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ChaosVariation : public ::testing::Test {
  protected:
    // Every fault fires, and `change` adds what else a run shows.
    SearchReport searched(
        const std::string& fields,
        const std::function<void(const Plan&, Report&)>& change = [](const Plan&, Report&) {}) {
        options.text = R"({"seed": "1", "nodes": 3, "tick": "100ms", "steps": 100)" + fields + "}";
        plans.clear();
        options.runner = [&](const Plan& plan, const RunOptions&) {
            plans.push_back(plan);
            Report report;
            report.history.operations.resize(1);
            report.padded_bytes = plan.load.value_bytes;
            for (const Fault& fault : plan.scenario.faults)
                report.faults.push_back({.fault = fault, .started = true, .fired = 1});
            change(plan, report);
            return report;
        };
        return *search(options);
    }
    [[nodiscard]] std::set<std::uint64_t> sizes() const {
        std::set<std::uint64_t> all;
        for (const Plan& plan : plans)
            all.insert(plan.load.value_bytes);
        return all;
    }

    test_support::TemporaryDirectory directory;
    SearchOptions options{
        .file = directory / "s.json",
        .faults = 2,
        .kinds = "pause",
        .run = {.out = directory / "out"}};
    std::vector<Plan> plans;
};

TEST_F(ChaosVariation, TheLoadVariesWithinWhatTheScenarioAllows) {
    EXPECT_THAT(to_text(searched("")), HasSubstr("values had up to 102400 bytes"));
    EXPECT_GT(sizes().size(), 4U);
    EXPECT_TRUE(std::ranges::any_of(plans, [](const Plan& one) { return one.load.burst > 1; }));
    const auto keys = [](const Plan& one) { return one.scenario.workload->keys; };
    EXPECT_EQ(keys(std::ranges::min(plans, {}, keys)), 4U);
    EXPECT_GT(keys(std::ranges::max(plans, {}, keys)), 4U);

    searched(R"(, "workload": {"vary": {"valueBytes": [500, 900]}})");
    EXPECT_EQ(*sizes().begin(), 500U);
    EXPECT_EQ(*sizes().rbegin(), 900U);
    searched(R"(, "workload": {"valueBytes": 700})");
    EXPECT_THAT(sizes(), ElementsAre(700));
    searched(R"(, "cluster": {"checks": [{"command": ["compare"]}]})");
    EXPECT_THAT(sizes(), ElementsAre(0));
    for (const SearchRun& run : searched(R"(, "workload": {"vary": false})").runs)
        EXPECT_TRUE(run.variation.empty());
}

TEST_F(ChaosVariation, ValuesThatDoNotWorkBecomeSmallerAndTheSearchStillPasses) {
    for (const bool at_startup : {true, false}) {
        const SearchReport report = searched("", [&](const Plan& plan, Report& run) {
            if (plan.load.value_bytes <= 2000) return;
            if (at_startup) run.no_padding = "too large";
            run.add(Verdict::error, "too large");
        });
        EXPECT_EQ(report.verdict, Verdict::pass);
        EXPECT_EQ(report.largest_value, 1024U);
        EXPECT_EQ(plans.size(), options.runs + 2);
        EXPECT_THAT(to_text(report), ::testing::ContainsRegex("kept smaller, because .*too large"));
    }
}

TEST_F(ChaosVariation, AVacuousRunWithLargeValuesIsRepeatedOnlyOnce) {
    const SearchReport report = searched("", [](const Plan& plan, Report& run) {
        if (plan.load.value_bytes > 0) run.ended_early = true;
    });
    const auto padded =
        std::ranges::count_if(plans, [](const Plan& one) { return one.load.value_bytes > 0; });
    EXPECT_EQ(report.verdict, Verdict::pass);
    EXPECT_EQ(padded, options.runs / 2);
}

TEST_F(ChaosVariation, ShrinkingKeepsOnlyTheSizeAndTheSettingThatMatter) {
    const std::string cluster = R"(, "cluster": {"args": ["{sync}", "{cache}"],
        "alternatives": {"sync": ["on", "off"], "cache": ["on", "off"]}})";
    const SearchReport report = searched(cluster, [](const Plan& plan, Report& run) {
        if (plan.load.value_bytes > 1000 && plan.cluster.alternatives.at("sync")[0] == "off")
            run.add(Verdict::fail, "node 1 exited");
    });
    EXPECT_THAT(to_text(report), HasSubstr("valueBytes = 1024; it did not fail without that"));
    EXPECT_THAT(report.failure->needed, ElementsAre("valueBytes", "{sync}"));
    EXPECT_THAT(report.failure->not_needed, ::testing::Contains("{cache}"));
    const Plan saved = *load_plan(report.failure->scenario);
    EXPECT_EQ(saved.load.value_bytes, 1024U);
    EXPECT_THAT(saved.cluster.alternatives.at("sync"), ElementsAre("off"));
    EXPECT_THAT(saved.cluster.alternatives.at("cache"), ElementsAre("on", "off"));
}

TEST_F(ChaosVariation, APassNeedsEachAlternative) {
    const std::string cluster =
        R"(, "cluster": {"args": ["{mode}"], "alternatives": {"mode": ["a", "b", "c"]}})";
    options.runs = 3;
    EXPECT_EQ(searched(cluster).verdict, Verdict::pass);
    options.runs = 2;
    EXPECT_THAT(searched(cluster).reasons, ElementsAre(HasSubstr(R"(alternative "c" of mode)")));
}

TEST_F(ChaosVariation, WorkThatNeedsLargeValuesIsReportedAndAimedAtOnlyWithThem) {
    EXPECT_THAT(to_text(searched("")), HasSubstr("no file was rotated"));
    const SearchReport report = searched("", [](const Plan& plan, Report& run) {
        for (FaultReport& fault : run.faults)
            fault.begin_ns = 9'000'000'000;
        for (std::uint32_t node = 1; node <= 3 && plan.load.value_bytes == 102'400; ++node)
            run.events.push_back({EventKind::create, node, 8'000'000'000, "log-*"});
    });
    EXPECT_THAT(to_text(report), HasSubstr("files rotated: log-*; replaced: none"));
    std::multiset<std::uint64_t> aimed;
    for (const SearchRun& run : report.runs)
        if (!run.target.empty()) aimed.insert(plans[run.number - 1].load.value_bytes);
    EXPECT_GE(aimed.size(), 2U);
    EXPECT_THAT(aimed, ::testing::Each(102'400));
}

TEST_F(ChaosVariation, EveryUsualKindComesInAShortSearchAndAResetWithAFailover) {
    options.kinds = "";
    options.faults = 20;
    options.runs = 8;
    for (options.seed = 0; *options.seed < 50; *options.seed += 10) {
        for (const KindCoverage& kind : searched("").kinds)
            EXPECT_TRUE(kind.drawn > 0 || kind.kind == "port") << kind.kind;
    }
    options.kinds = "reset=100,crash";
    searched("");
    std::size_t failovers = 0;
    for (const Plan& plan : plans) {
        for (const auto& [id, fault] : plan.faults)
            failovers += fault.kind == FaultKind::crash && plan.timings.at(id).on ? 1U : 0U;
    }
    EXPECT_GE(failovers, plans.size());
}

TEST(ChaosPaddingRoom, FollowsTheMemoryTheSpaceAndTheModelledDisk) {
    constexpr std::uint64_t gib = 1U << 30;
    Plan plan;
    plan.scenario.nodes = 4;
    EXPECT_EQ(padding_that_fits(plan, 2, gib, 999 * gib), gib / 64);
    EXPECT_EQ(padding_that_fits(plan, 2, 999 * gib, 5 * gib), gib / 64);
    EXPECT_EQ(padding_that_fits(plan, 2, 999 * gib, 999 * gib), gib / 8);
    ScenarioFile file =
        *ScenarioFile::read(R"({"seed": 1, "nodes": 1, "tick": "1s", "steps": 9})", "s");
    file.limit_padding(500'000);
    const std::string text = file.text({.variation = {.load = {{"valueBytes", 900}}}}, "s");
    EXPECT_EQ(read_plan(text, "s")->load.total_bytes, 500'000U);
}

} // namespace promtact::chaos::variation_test
