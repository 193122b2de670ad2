// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/choice.hpp>
#include <promtact/history/edn.hpp>
#include <promtact/history/read.hpp>

namespace promtact::history {
namespace report_test {

using ::testing::HasSubstr;
using ::testing::Not;

Operation
at_second(std::uint64_t second, std::uint64_t client, Function function, std::string value) {
    return {
        .client = client,
        .function = function,
        .outcome = Outcome::ok,
        .key = "k1",
        .value = std::move(value),
        .begin_ns = second * 1'000'000'000,
        .end_ns = second * 1'000'000'000 + 1000};
}

std::vector<Operation> stale_read() {
    std::vector operations{
        at_second(4, 3, Function::read, "0"), at_second(3, 2, Function::read, "2"),
        at_second(2, 1, Function::write, "2"), at_second(1, 1, Function::write, "0")};
    operations[2].outcome = Outcome::info;
    return operations;
}

TEST(RecordedHistory, AViolationNamesClientKeyValueAndTime) {
    EXPECT_EQ(
        check(recorded(stale_read())).summary,
        "client 1 wrote k1 = 0 at 1.000000 s; client 2 then read k1 = 2 at 3.000000 s; "
        "client 3 then read k1 = 0 at 4.000000 s");
}

TEST(RecordedHistory, EqualTimesOrderOnlyTheOperationsOfOneClient) {
    std::vector operations{
        at_second(1, 1, Function::write, "1"), at_second(2, 2, Function::read, "")};
    operations[1].value.reset();
    operations[0].end_ns = operations[1].begin_ns;
    EXPECT_EQ(check(recorded(operations)).verdict, lin::Verdict::linearizable);
    operations[1].client = 1;
    EXPECT_EQ(check(recorded(operations)).verdict, lin::Verdict::violation);
}

TEST(HistoryEdn, InfoRepeatsTheValueAndRetiresTheProcess) {
    auto operations = stale_read();
    operations[0].client = 1;
    const std::string edn = to_edn(recorded(operations));
    EXPECT_THAT(edn, HasSubstr(R"(:process 1, :type :info, :f :write, :key "k1", :value 2,)"));
    EXPECT_THAT(edn, HasSubstr(R"(:process 3, :type :invoke, :f :read, :key "k1", :value nil,)"));
}

TEST(HistoryEdn, RandomHistoriesSurviveARoundTrip) {
    const std::vector<std::optional<std::string>> values{
        std::nullopt, "", "0", "007", "nil", "false", "a \"b\"\\\r\n", std::string(1, '\0'), "é;"};
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        std::uint64_t draws = 0;
        const auto draw = [&](std::uint64_t bound) {
            return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, 0, draws++) % bound;
        };
        std::vector<Operation> operations(8);
        std::vector<std::uint64_t> clocks(3, 0); // coarse, so that times are often equal
        for (Operation& one : operations) {
            one.client = draw(clocks.size());
            one.function = static_cast<Function>(draw(5));
            one.outcome = static_cast<Outcome>(draw(4));
            if (one.function != Function::cas && one.completed()) one.outcome = Outcome::ok;
            one.key = *values[1 + draw(3)];
            one.value = values[draw(values.size())];
            one.expected = values[draw(values.size())];
            one.begin_ns = clocks[one.client] += draw(2);
            one.end_ns = clocks[one.client] += draw(3);
        }
        const History history = recorded(operations);
        auto file = read_history(to_edn(history), "h");
        ASSERT_TRUE(file) << seed << file.error().context;
        ASSERT_EQ(to_edn(file->history), to_edn(history)) << seed;
        ASSERT_EQ(decide_file(*file).value().verdict, check(history).verdict) << seed;
    }
}

TEST(HistoryReport, ShowsFaultsLeadersAndTheConflict) {
    const History history = recorded(stale_read());
    const std::string page = to_html(
        history, check(history),
        {.faults = {{"split", 1'000'000'000, 3'000'000'000}}, .leaders = {{2'000'000'000, "n2"}}});
    // The axis is 1000 pixels for 4 s and starts at 70.
    EXPECT_THAT(
        page, ::testing::ContainsRegex("class='shade' x='320.0' y='[0-9.]+' width='500.0'"));
    EXPECT_THAT(page, HasSubstr("class='election' d='M570.0 "));
    EXPECT_THAT(page, HasSubstr(">client 3</text>"));
    EXPECT_THAT(page, HasSubstr(">read k1 = 0</text>"));
}

TEST(HistoryReport, TextStaysText) {
    const std::string text = "<img src=x>\x1B[2J";
    auto operations = stale_read();
    for (Operation& one : operations) {
        one.key = one.node = one.error = text;
        *one.value += text;
    }
    const History history = recorded(operations);
    const Analysis analysis = check(history);
    const std::string page = to_html(
        history, analysis,
        {text, text, text, {{text, text}}, {{text, 0, 1, text}}, {{0, text}}, {{text, text}}});
    EXPECT_THAT(page, Not(HasSubstr("<img")));
    EXPECT_THAT(page, HasSubstr("&lt;img src=x&gt;"));
    EXPECT_THAT(to_text(history, analysis), Not(HasSubstr("\x1B")));
}

TEST(HistoryReport, EmptyAndLongHistoriesGiveSmallPages) {
    for (const std::uint64_t length : {0U, 1U, 50'000U}) {
        std::vector<Operation> operations;
        operations.reserve(length);
        for (std::uint64_t i = 0; i < length; ++i)
            operations.push_back(at_second(i, 0, Function::write, "1"));
        const History history = recorded(std::move(operations));
        const std::string page = to_html(history, check(history), {});
        EXPECT_LT(page.size(), 50'000U);
        EXPECT_THAT(page, Not(HasSubstr("nan")));
    }
}

} // namespace report_test
} // namespace promtact::history
