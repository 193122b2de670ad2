// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include "explore/search_rules_internal.hpp"

namespace promtact::durability {
namespace search_rules_test {

TEST(SearchRules, OnlyAnOverloadedHostRecordsLonger) {
    EXPECT_EQ(recording_grace(0, 2).count(), 0);
    EXPECT_EQ(recording_grace(3, 2).count(), 0);
    EXPECT_EQ(recording_grace(8, 2).count(), 15);
    EXPECT_EQ(recording_grace(500, 2).count(), 55);
}

TEST(SearchRules, SpendTheBudget) {
    using namespace std::chrono_literals;
    struct Row {
        const char* name;
        Plan plan;
        bool real;
        Coverage coverage;
        Next next;
    };
    constexpr Next more = Next::check_states;
    const std::vector<Row> rows{
        {"below --states", {.states = 5}, false, {4, 1h}, more},
        {"at --states", {.states = 5}, false, {5}, Next::stop},
        {"at --duration", {.time = 2s}, false, {0, 2s}, Next::stop},
        {"essential groups left", {}, false, {9000, 9min}, more},
        {"out of time", {}, false, {9000, 10min}, Next::stop},
        {"busy host", {}, false, {1999, 9min, true, true, true}, more},
        {"costly checker", {}, false, {125, 1s, true, true, false, false, 0, 25}, Next::stop},
        {"syncs left", {}, false, {2000, 1h, true, true, true, true, 99}, Next::fail_syncs},
        {"enough syncs", {}, false, {2000, 1s, true, true, true, true, 100}, Next::stop},
        {"aimed", {}, true, {200, 1s, true, true, true}, Next::stop},
        {"aiming on a busy host", {}, true, {399, 1h, true}, more},
        {"aiming is over", {}, true, {400}, Next::stop},
        {"no cuts follow", {.command = {"x"}}, true, {400, 40s, true}, more}};
    for (const Row& row : rows)
        EXPECT_EQ(next_step(row.plan, row.real, row.coverage), row.next) << row.name;
    const Report few{.states = StateCounts{.checked = 1999}};
    EXPECT_EQ(
        search_verdict({}, false, few, {}, {}, {1999, 10min, true, true, true}).verdict,
        Verdict::budget_exhausted);
}

TEST(SearchRules, LookForTheWorstCause) {
    const Finding grave{.confirmed_on = {powercut::FileSystem::xfs}};
    const Finding mild{.confirmed_on = grave.confirmed_on, .harm = Harm::lost};
    const Finding unconfirmed{.not_confirmed_on = grave.confirmed_on};
    const Plan store{.checker = {"c"}};
    const Coverage urgent{.urgent = true};
    EXPECT_FALSE(is_settled(store, false, {}, 9, {.essential = true}));
    EXPECT_FALSE(is_settled(store, false, {.causes = {mild, unconfirmed}}, 7, urgent));
    EXPECT_TRUE(is_settled(store, false, {.causes = {mild}}, 8, urgent));
    EXPECT_TRUE(is_settled(store, false, {.causes = {mild, grave}}, 0, urgent));
    EXPECT_FALSE(is_settled(store, false, {.causes = {grave}}, 0, {}));
    // What only the model shows never shortens a pass.
    EXPECT_FALSE(is_settled(store, true, {.causes = std::vector(200, unconfirmed)}, 99, urgent));
    const Plan thorough{.checker = {"c"}, .keep_going = true};
    EXPECT_FALSE(is_settled(thorough, false, {.causes = std::vector(99, grave)}, 99, urgent));
}

TEST(SearchRules, PassOnlyWhatWasCovered) {
    struct Row {
        const char* name;
        Verdict verdict;
        Report report;
        bool real = false;
        bool essential = true;
        std::optional<Conclusion> doubt{};
        Plan plan{};
    };
    const Report clean{.states = StateCounts{.checked = 1}};
    const Report found{.states = clean.states, .causes = {Finding{}}};
    const std::vector<Row> rows{
        {"clean", Verdict::pass, clean},
        {"no state", Verdict::vacuous, {.states = StateCounts{}}},
        {"unfinished", Verdict::budget_exhausted, clean, false, false},
        {"the user's limit", Verdict::pass, clean, false, false, {}, {.states = 1}},
        {"cuts follow", Verdict::pass, clean, true, false},
        {"doubt", Verdict::error, clean, false, true, Conclusion{}},
        {"a cause beats a doubt", Verdict::fail, found, false, false, Conclusion{}},
        {"stuck", Verdict::stuck, {.causes = {Finding{.stuck = true}}}},
        {"only in the model", Verdict::pass, found, true},
        {"real cut", Verdict::fail, {.failure = Failure{}}, true}};
    for (const Row& row : rows) {
        const Conclusion ending = search_verdict(
            row.plan, row.real, row.report, {"failed", "", 1}, row.doubt,
            {.essential = row.essential});
        EXPECT_EQ(ending.verdict, row.verdict) << row.name;
    }
}

} // namespace search_rules_test
} // namespace promtact::durability
