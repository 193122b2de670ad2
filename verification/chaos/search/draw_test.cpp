// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <set>

#include <gmock/gmock.h>

#include <promtact/scenario/kernel.hpp>

#include "guide_internal.hpp"

namespace promtact::chaos {
namespace draw_test {

using testing::Contains;
using testing::HasSubstr;
using testing::Not;

ScenarioFile file_with(int nodes, int steps, const std::string& cluster) {
    return *ScenarioFile::read(
        R"({"seed": "1", "tick": "100ms", "nodes": )" + std::to_string(nodes) + R"(, "steps": )" +
            std::to_string(steps) + R"(, "cluster": )" + cluster + "}",
        "/usr/share/s.json");
}
const std::string without_status =
    R"({"command": ["db"], "ready": {"port": 1}, "client": {"command": ["client"]}})";

// Without feedback from any run.
std::vector<Schedule>
drawn(ScenarioFile file, std::uint64_t runs, const SearchOptions& options = {.faults = 20}) {
    file.allow_length(options.longest_run);
    const std::vector<Kind> kinds = *choose_kinds(file, options.kinds);
    Guide guide(file, kinds, options);
    std::vector<Schedule> all;
    for (std::uint64_t seed = options.seed.value_or(0); all.size() < runs; ++seed)
        all.push_back({seed, guide.propose(seed).items});
    return all;
}

std::vector<Item> items_of(const std::vector<Schedule>& all) {
    std::vector<Item> items;
    for (const Schedule& one : all)
        items.insert(items.end(), one.items.begin(), one.items.end());
    return items;
}

std::set<std::string> kinds_of(const ScenarioFile& file) {
    const auto kinds = choose_kinds(file, "");
    std::set<std::string> names;
    for (const Kind& one : *kinds)
        names.insert(one.name);
    return names;
}

TEST(ChaosDraw, EveryKindIsDrawnAndReadBackAsItWasDrawn) {
    for (const ScenarioFile& file :
         {file_with(1, 1, R"({"ready": {"port": 1}})"), file_with(2, 7, without_status),
          file_with(5, 1000, R"({"ready": {"port": 1}, "disk": {"mayExit": true},
                                 "survives": ["full", "bitrot", "clock", "corrupt"]})")}) {
        std::set<std::size_t> seen;
        for (const Schedule& schedule : drawn(file, 30)) {
            const auto plan = read_plan(file.text(schedule, "t"), "t");
            ASSERT_TRUE(plan) << plan.error().context;
            EXPECT_LE(schedule.end(), plan->scenario.steps);
            std::uint32_t id = 0;
            for (const Item& item : schedule.items) {
                if (item.choice) seen.insert(item.choice->kind);
                if (item.is_action()) continue;
                const Fault& fault = plan->faults.at(id);
                EXPECT_TRUE(item.detail || (fault.a == item.fault.a && fault.b == item.fault.b));
                EXPECT_TRUE(item.disk != DiskAction::none || fault.params == item.fault.params);
                EXPECT_EQ(plan->timings.at(id++).length_ns, item.timing.length_ns);
            }
        }
        EXPECT_EQ(seen.size(), kinds_of(file).size());
    }
}

TEST(ChaosDraw, ASeedDecidesTheFirstSchedule) {
    const auto first = [](std::uint64_t seed) {
        return drawn(file_with(3, 100, "{}"), 1, {.faults = 5, .seed = seed})[0].to_lines(false);
    };
    EXPECT_EQ(first(7), first(7));
    EXPECT_NE(first(7), first(8));
}

TEST(ChaosDraw, ARunIsLengthenedOnlyAsFarAsAllowed) {
    const ScenarioFile file = file_with(3, 100, "{}");
    EXPECT_GT(drawn(file, 1)[0].end(), 300U);
    for (const Schedule& one :
         drawn(file, 10, {.faults = 20, .longest_run = std::chrono::seconds(1)})) {
        EXPECT_FALSE(one.items.empty());
        EXPECT_EQ(file.extra_steps(one.end()), 0U);
    }
}

TEST(ChaosDraw, ASecondFaultOfEachKindComesEverywhereDuringAndAfterTheFirst) {
    std::set<std::tuple<std::size_t, Relation, bool>> seen;
    for (const Item& one : items_of(drawn(
             file_with(3, 20, "{}"), 20, {.faults = 20, .kinds = "crash,pause,isolate,link"}))) {
        if (!one.awaited().empty() && one.choice->kind < 3)
            seen.emplace(one.choice->kind, one.choice->relation, one.choice->during);
    }
    EXPECT_EQ(seen.size(), 3U * 3 * 2);
}

TEST(ChaosDraw, NodesWithoutDataAreKilledOneAtATime) {
    for (const Item& one :
         items_of(drawn(file_with(3, 20, without_status), 10, {.faults = 20, .kinds = "crash"}))) {
        EXPECT_EQ(one.fault.a.size(), 1U);
        EXPECT_TRUE(one.awaited().empty() || one.choice->relation == Relation::same);
    }
}

TEST(ChaosDraw, EveryRoleIsTakenOutInTheFirstTwoRuns) {
    const ScenarioFile file = file_with(6, 20, R"({"client": {"command": ["c"], "status": true},
        "roles": {"db": {"nodes": [1, 2], "command": ["db"], "status": true},
                  "dcs": {"nodes": [3, 4, 5], "command": ["dcs"], "status": true},
                  "lb": {"nodes": 6, "command": ["lb"], "proxy": true}}})");
    const std::vector<Kind> kinds = *choose_kinds(file, "");
    EXPECT_THAT(kinds_of(file), Contains("dns"));
    for (std::uint64_t seed = 0; seed < 10; ++seed) {
        std::set<std::string> roles;
        for (const Item& one : items_of(drawn(file, 2, {.faults = 20, .seed = seed})))
            if (one.choice && kinds[one.choice->kind].takes_node_out()) roles.insert(one.role);
        EXPECT_THAT(roles, testing::ElementsAre("", "dcs", "lb")) << seed;
        std::set<std::pair<std::string, Effect>> ways; // ended, paused and cut off
        for (const Item& one : items_of(drawn(file, 4, {.faults = 20, .seed = seed}))) {
            if (one.choice && !one.role.empty() && kinds[one.choice->kind].takes_node_out())
                ways.emplace(one.role, std::max(kinds[one.choice->kind].effect, Effect::stop));
        }
        EXPECT_EQ(ways.size(), 6U) << seed;
    }
    EXPECT_FALSE(is_survivable(file, {{.detail = DnsFault{}}, {.form = ItemForm::stop}}));
}

TEST(ChaosDraw, TheUsualKindsFollowTheCluster) {
    EXPECT_THAT(kinds_of(file_with(3, 9, without_status)), Contains("split"));
    EXPECT_THAT(kinds_of(file_with(1, 9, "{}")), Not(Contains("isolate")));
    EXPECT_THAT(kinds_of(file_with(3, 9, "{}")), Not(Contains("power")));
    EXPECT_THAT(kinds_of(file_with(3, 9, R"({"disk": {}})")), Contains("power"));
    EXPECT_THAT(kinds_of(file_with(3, 9, R"({"disk": {}})")), Not(Contains("eio")));
    EXPECT_THAT(kinds_of(file_with(3, 9, R"({"disk": {"mayExit": true}})")), Not(Contains("full")));
    const std::string rots = R"({"survives": ["bitrot"]})";
    EXPECT_THAT(kinds_of(file_with(3, 9, rots)), Contains("bitrot"));
    EXPECT_THAT(choose_kinds(file_with(2, 9, rots), "").error().context, HasSubstr("minority"));
}

TEST(ChaosDraw, AListOfKindsIsObeyedOrRefused) {
    const ScenarioFile file = file_with(1, 100, "{}");
    int pauses = 0;
    for (const Item& one :
         items_of(drawn(file, 200, {.faults = 1, .kinds = "restart=0,crash,pause=9"}))) {
        EXPECT_THAT(one.fault.kind, testing::AnyOf(FaultKind::crash, FaultKind::pause));
        pauses += one.fault.kind == FaultKind::pause ? 1 : 0;
    }
    EXPECT_NEAR(pauses, 180, 15);
    const std::vector<Kind> others = *choose_kinds(file, "crash=0");
    EXPECT_EQ(others.size() + 1, choose_kinds(file, "")->size());
    EXPECT_EQ(std::ranges::count(others, "crash", &Kind::name), 0);
    for (const auto& [list, cause] :
         {std::pair{"split", "at least 2 nodes"},
          {"crash,", "\"\" is not one of crash, split"},
          {"crash=x", "weight of crash"},
          {"crash,crash", "twice"}}) {
        EXPECT_THAT(choose_kinds(file, list).error().context, HasSubstr(cause));
    }
}

TEST(ChaosSavedScenario, RunsTheSameCommandsInTheSameDirectoryFromAnywhere) {
    const ScenarioFile file = file_with(
        3, 9, R"({"command": ["a \"b\" \\ \n\té"], "client": {"command": ["c"], "cas": true}})");
    for (const char* path : {"/usr/share/t.json", "/usr/lib/t.json", "/etc/t.json"}) {
        const std::string text = file.text({.seed = UINT64_MAX}, path);
        const auto again = ScenarioFile::read(text, path);
        ASSERT_TRUE(again) << again.error().context;
        EXPECT_EQ(again->plan().directory, "/usr/share");
        EXPECT_EQ(again->plan().cluster.command, file.plan().cluster.command);
        EXPECT_EQ(again->plan().scenario.seed, UINT64_MAX);
        EXPECT_EQ(again->text({}, "/usr/share/s.json"), file.text({}, "/usr/share/s.json"));
    }
    EXPECT_THAT(file.text({}, "/usr/lib/t.json"), HasSubstr(R"("directory": "../share")"));
}

} // namespace draw_test
} // namespace promtact::chaos
