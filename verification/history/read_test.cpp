// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/history/read.hpp>

#include "public_data.hpp"

namespace promtact::history {
namespace read_test {

using lin::Verdict;
using ::testing::HasSubstr;
using ::testing::StartsWith;

Analysis checked(std::string text, const ReadOptions& options = {}) {
    auto file = read_history(std::move(text), "h", options);
    EXPECT_TRUE(file) << file.error().context;
    return file ? decide_file(*file).value() : Analysis{};
}

/// An invocation by process 0 and its completion, as two lines of EDN.
std::string call(
    const std::string& f, const std::string& argument, const std::string& result = "",
    const std::string& type = "ok") {
    const std::string start = "{:process 0 :f :" + f + " :type :";
    return start + "invoke :value " + argument + "}\n" + start + type + " :value " +
           (result.empty() ? argument : result) + "}\n";
}

TEST(HistoryFile, AllFormatsAndEncodingsGiveTheSameOperation) {
    const std::string edn = call("cas", "[1 2]");
    const std::string json = R"({"process":0,"type":"invoke","f":"cas","value":[1,2]},
        {"process": 0, "type": "ok", "f": "cas", "value": [1, 2], "x": {"y": null}})";
    const std::string log =
        "INFO jepsen.core - Worker 0 starting\n"
        "INFO jepsen.db - health check: 200 ok\nsummary: 12 ok 0 fail\n"
        "INFO  jepsen.util - 0   :invoke :cas  [1 2]\n"
        "2020-01-01 10:00:00,123{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 0\t:ok\t:cas\t[1 2]";
    const std::string console =
        "\x1B[32mINFO [10:00:00,1] jepsen worker 0 - jepsen.print 0\t:invoke\t:cas\t[1 2]\n"
        "\x1B[1;32m0\t:ok\x1B[m\x1B[K\t:cas\t[1 2]\x1B[0m";
    for (const std::string& text : std::vector<std::string>{
             edn, "; comment\r\n[" + edn + "]", "(" + edn + ")", "\xEF\xBB\xBF" + edn, json,
             "[" + json + "]", "#jepsen.history.Op" + edn + "#_{:process 1}",
             call("cas", "[1N #_3 2] :at #inst \"2020\" :set #{\\} ##Inf}"),
             "{:process :nemesis :type :info :f :start :value {\"n1\" #{\"n2\"}}}" + edn,
             "0\t:invoke\t:cas\t[1 2]\r\n0\t:ok\t:cas\t[1 2]", log, console}) {
        const auto file = read_history(text, "h");
        ASSERT_TRUE(file) << text << file.error().context;
        ASSERT_EQ(file->history.operations.size(), 1U) << text;
        const Operation& one = file->history.operations[0];
        EXPECT_TRUE(one.outcome == Outcome::ok && one.expected == "1" && one.value == "2") << text;
    }
}

TEST(HistoryFile, AStoredValueNeedNotBeUtf8) {
    const auto file = read_history(call("write", "\"\xE9\xFF\""), "h");
    ASSERT_TRUE(file);
    EXPECT_EQ(file->history.operations.at(0).value, "\xE9\xFF");
}

TEST(HistoryFile, ErrorsNameTheLineAndTheCause) {
    const std::string good = call("write", "1");
    const std::string invoke = "{:process 0 :type :invoke :f :read}\n";
    for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
             {good + "{:process 0 :type\n", "h:3: the closing } is missing"},
             {"[" + good, "h:2: the file ends before the closing ]"},
             {good + "{:a \"b}\n", "h:3: the closing quote"},
             {"; comment\r" + good, "h:1: a CR without an LF"},
             {std::string("\xFF\xFE;\0", 4), "h:1: not UTF-8 text"},
             {good + "{:a}", "h:3: a map has a key without a value"},
             {good + "{:f 1 :f 2}", "h:3: the field f occurs twice"},
             {good + "17", "h:3: expected an event"},
             {good + std::string(100, '{'), "h:3: values are nested"},
             {good + call("txn", "[]"), "h:3: f is \"txn\""},
             {good + call("cas", "1"), "h:3: value is \"1\"; expected [old new]"},
             {good + call("acquire", "nil"), "h:3: acquire belongs to the model mutex"},
             {call("write", "\"\\x\""), "h:1: invalid escape"},
             {call("read", "nil", "1", "done"), "h:2: type is \"done\""},
             {call("append", "1") + call("get", "nil", "[1]"), "h:4: append works on strings"},
             {invoke + invoke, "h:2: process 0 invokes again"},
             {invoke + "{:process 0 :type :ok :f :write}", "h:2: f or key differs"},
             {call("read", "nil :time 3") + call("write", "1 :time 1"), "h:3: by its time"},
             {call("read", "nil :time 3", "1 :time 2"), "h:2: by its time, this completion"},
             {call("write", "1", "2"), "h:2: value differs from the invocation on line 1"},
             {call("cas", "[1 2]", "[1 3]"), "h:2: value differs"},
             {call("write", "1 :key 1") + call("read", "nil"), "h:3: this invocation has no key"},
             {good + "{:process -1 :type :ok :f :read :value 2}", "h:3: process is \"-1\""},
             {"{:type :ok}", "h:1: process is missing"},
             {"0 :ok :read 1", "h:1: process 0 has no invocation"},
             {"0 :invoke :read nil\n0 :ok :read", "h:2: a value is missing"},
             {"0 :invoke :read nil\n0 ok :read 1", "h:2: expected PROCESS :TYPE"},
             {"a,b\n1,2\n", "h:1: not a history"},
             {std::string("\x1F\x8B\0", 3),
              "h:1: not UTF-8 text (byte 0x00); save it as UTF-8, without compression"}}) {
        const auto file = read_history(text, "h");
        ASSERT_FALSE(file) << text;
        EXPECT_THAT(file.error().context, StartsWith(message));
    }
}

TEST(HistoryFile, OtherModelsAreRefusedByName) {
    const std::string move = "{:from 0 :to 1 :amount 5}";
    for (const auto& [text, model] : std::vector<std::pair<std::string, std::string>>{
             {call("read", "nil", "{0 5, 1 5}") + call("transfer", move), "bank"},
             {call("read", "nil", "{0 5, 1 5}"), "bank"},
             {call("write", move) + call("read", "nil", move), "bank"},
             {"0 :invoke :transfer " + move, "bank"},
             {call("add", "1") + call("read", "nil", "#{1}"), "set"},
             {call("write", "1") + call("read", "nil", "[1]"), "set or bank"},
             {call("add", "1") + call("read", "nil", "1"), "counter"},
             {"{:process 0 :type :ok :f :read :value 1}" + call("add", "1"), "counter"},
             {call("enqueue", "1"), "queue"},
             {call("txn", "[[:r 1 nil]]") + call("txn", "[[:append 1 1]]"), "list-append"},
             {call("write", "[[:w 1 1]]") + call("read", "[[:r 1 nil]]"), "rw-register"}}) {
        const auto file = read_history(text, "h");
        ASSERT_FALSE(file) << text;
        EXPECT_THAT(file.error().context, HasSubstr("this is a " + model));
    }
    EXPECT_EQ(
        checked(call("write", "{:a 1}") + call("read", "nil", "{:a 1}")).verdict,
        Verdict::linearizable);
}

TEST(HistoryLog, ALineThatLooksLikeAnEventIsNeverDroppedSilently) {
    const std::string start = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n0\t:invoke\t:read\tnil\n"
                              "0\t:ok\t:read\t1\n0\t:invoke\t:read\tnil\n";
    for (const char* read :
         {"10:00:01 n1 0 :ok :read 2", "INFO - 0\t:ok\t:read\t1[2]", "0\t:ok\t:read\t1;2"})
        EXPECT_EQ(checked(start + read).verdict, Verdict::violation) << read;
    for (const char* refused :
         {"p0 :ok :read 2", ":ok :read 2", "6:0\t:ok\t:read\t2", "0 ok read 2", "0,ok,read,2",
          "0 :OK :READ 2", "0 :okay :read 2", "0 :ok read 2", "0 :ok:read 2", "0 :o",
          "0 :ok :read 1 2", "0 :ok :read 10 :invoke :read nil", ":nemesis :ok :read 2",
          "{:process 0 :type :ok :f :read :value 2}",
          R"(INFO - {"process": 0, "type": "ok", "f": "read", "value": 2})"}) {
        const auto file = read_history(start + refused, "h");
        ASSERT_FALSE(file) << refused;
        EXPECT_THAT(file.error().context, StartsWith("h:6: ")) << refused;
    }
    for (const char* skipped :
         {"# 0 :ok :read 2", "WARN lost {:process 0, :type :ok, :f :read}", "7 :info :write 2"})
        EXPECT_THAT(checked(start + skipped).warning, StartsWith("skipped 1 event")) << skipped;
    const std::string maps = call("write", "1") + call("read", "nil", "1");
    for (const char* skipped : {"; {:process 0 :type :invoke}", "#_{:process 0 :type :invoke}"}) {
        EXPECT_EQ(
            checked(maps + skipped).warning, "skipped 1 event in comments, starting on line 5");
    }
    EXPECT_EQ(checked(start + "10:00:01 INFO read the configuration\n3 ok, 0 fail").warning, "");
}

TEST(HistoryLog, ThePrintedAnalysisIsNotPartOfTheHistory) {
    const std::string prefix = "INFO  jepsen.util - ";
    std::string log;
    for (const char* event :
         {"1 :invoke :write 4", "1 :ok :write 4", "2 :invoke :read nil", "2 :ok :read 3"})
        log += prefix + event + '\n';
    log += "INFO  jepsen.core - Run complete, writing\n";
    const Analysis analysis = checked(
        log + "Not linearizable. Linearizable prefix was:\n1 :invoke :write 4\n1 :ok :write 4\n"
              "Followed by inconsistent operation:\n2 :invoke :read 3\n"
              " :op {:process 2, :type :ok, :f :read, :value 3}\n");
    EXPECT_EQ(analysis.verdict, Verdict::violation);
    EXPECT_EQ(analysis.counts.completed + analysis.counts.unknown, 2U);
    EXPECT_THAT(analysis.warning, HasSubstr("skipped 4 events that the printed analysis repeats"));
    for (const std::string& other : {prefix + "1 :invoke :write 4", std::string("2 :ok :read 4")}) {
        const auto file = read_history(log + other, "h");
        ASSERT_FALSE(file) << other;
        EXPECT_THAT(file.error().context, StartsWith("h:6: a new event after the run ended"));
    }
}

TEST(HistoryFile, WithoutACompletedOperationItIsVacuous) {
    for (const std::string& text :
         {std::string(), std::string("[]"), call("write", "1", "", "fail")})
        EXPECT_EQ(checked(text).verdict, Verdict::vacuous) << text;
}

TEST(HistoryFile, KnossosConventionsNeverHideALostWrite) {
    const std::string lost = call("write", "1") + call("read", "nil");
    EXPECT_EQ(checked(lost).verdict, Verdict::violation);
    EXPECT_THAT(checked(lost).warning, HasSubstr("--nil-reads any"));
    EXPECT_EQ(
        checked(lost + call("read", "nil", "1"), {.nil_reads_match_any = true}).verdict,
        Verdict::linearizable);
    EXPECT_EQ(
        checked(call("write", "1 :key 1") + call("read", "nil :key 1")).verdict,
        Verdict::violation);
    EXPECT_EQ(checked(call("read", "nil", "0"), {.initial = "nil"}).verdict, Verdict::violation);
    EXPECT_EQ(checked(call("read", "nil", "7"), {.initial = "7"}).verdict, Verdict::linearizable);
}

TEST(HistoryFile, IndependentTuplesAreKeys) {
    const std::string start =
        call("write", "[:x 1]") + call("write", "[:y 2]") + call("cas", "[:x [1 3]]");
    EXPECT_EQ(checked(start + call("read", "[:y nil]", "[:y 2]")).verdict, Verdict::linearizable);
    EXPECT_EQ(checked(start + call("read", "[:y nil]", "[:y 3]")).key, "y");
}

TEST(HistoryFile, AReadWithAPlaceholderMayNotAnswerWithAnotherKey) {
    const std::string start = call("write", "[1 5]") + call("write", "[2 6]");
    const auto other = read_history(start + call("read", "[1 0]", "[2 6]"), "h");
    ASSERT_FALSE(other);
    EXPECT_EQ(other.error().context, "h:6: f or key differs from the invocation on line 5");
    EXPECT_EQ(checked(start + call("read", "[1 0]", "[1 5]")).verdict, Verdict::linearizable);
    EXPECT_EQ(checked(start + call("read", "[1 5]")).verdict, Verdict::violation) << "one register";
}

TEST(HistoryFile, ThePrintedTestOfALogHasNoEvents) {
    const std::string test =
        "10:00 INFO [runner] jepsen.core: Running test:\n"
        "{:generator\n ({:type :info, :f :start}\n\n  {:type :invoke, :f :read})\n"
        " :concurrency 5}\n";
    const std::string events = " INFO jepsen.util: 0 :invoke :read nil\n"
                               " INFO jepsen.util: 0 :ok :read 1\n";
    EXPECT_EQ(checked(test + events).verdict, Verdict::violation);
    EXPECT_FALSE(read_history(test + events + test + events, "h")) << "a second run";
    EXPECT_FALSE(read_history(test + " {:process 0, :type :ok, :f :read}\n" + events, "h"));
}

TEST(HistoryFile, EqualValuesMayBeSpelledDifferently) {
    const std::string text = call("write", R"({:a "\ud83d\ude00", :b #{1 2}})") +
                             call("read", "nil", "{:b #{2 1} :a \"\U0001F600\"}");
    EXPECT_EQ(checked(text).verdict, Verdict::linearizable);
    EXPECT_EQ(
        checked(call("write", "7N") + call("read", "nil", "7.0")).verdict, Verdict::linearizable);
    for (const auto& [a, b] :
         {std::pair("1.5", "1.5.0"), std::pair(R"(["a" "b"])", R"(["a\" \"b"])")})
        EXPECT_EQ(checked(call("write", a) + call("read", "nil", b)).verdict, Verdict::violation);
}

TEST(HistoryFile, ALostAppendAndASecondLockHolderAreExplained) {
    const std::string appends =
        call("get", "nil", "\"\"") + call("append", "a") + call("append", "b");
    EXPECT_EQ(checked(appends + call("get", "nil", "ab")).verdict, Verdict::linearizable);
    EXPECT_EQ(
        checked(appends + call("get", "nil", "a")).summary,
        "client 0 appended b to the register at line 5; client 0 then read a at line 7");
    const std::string acquire = call("acquire", "nil");
    EXPECT_EQ(
        checked(acquire + call("release", "nil", "", "info") + acquire).verdict,
        Verdict::linearizable);
    EXPECT_EQ(
        checked(acquire + acquire).summary,
        "client 0 acquired the lock at line 1; client 0 then acquired the lock at line 3");
}

TEST(HistoryFile, NemesisEventsBecomeFaultWindows) {
    std::string text;
    for (const char* event : {"start :time 1", "start :time 2", "stop :time 5", "stop :time 6"})
        text += std::string("{:process :nemesis :type :info :f :") + event + "}";
    const auto file = read_history(text, "h");
    ASSERT_EQ(file->faults.size(), 1U);
    EXPECT_EQ(file->faults[0].begin_ns, 1U);
    EXPECT_EQ(file->faults[0].end_ns, 5U);
}

// histories/README.md has a table with the file, model and verdict in columns 1, 6 and 7.
TEST(HistoryFile, PublicHistoriesGetTheirPublishedVerdicts) {
    const auto folder = test_support::public_data("histories");
    std::ifstream index(folder / "README.md");
    if (!index) {
        GTEST_SKIP() << "needs " << folder / "README.md"
                     << "; set PROMTACT_TEST_DATA";
    }
    std::size_t files = 0;
    for (std::string line; std::getline(index, line);) {
        std::vector<std::string> cells;
        std::istringstream row(line);
        for (std::string cell; std::getline(row, cell, '|');)
            cells.emplace_back(strings::trimmed(cell));
        if (cells.size() < 10) continue;
        const std::string model = cells[6].substr(0, cells[6].find_first_of(" ,"));
        if (model != "cas-register" && model != "kv" && model != "mutex") continue;
        auto file = read_history(*read_text_file(folder / cells[1], Bytes{1U << 26U}), cells[1]);
        ASSERT_TRUE(file) << file.error().context;
        EXPECT_EQ(to_string(file->history.model), model) << cells[1];
        // Knossos and Porcupine have no verdict for a vacuous history.
        const Analysis analysis = decide_file(*file, {.answered_min = 0}).value();
        EXPECT_EQ(
            analysis.verdict, cells[7] == "valid" ? Verdict::linearizable : Verdict::violation)
            << cells[1];
        EXPECT_LE(analysis.conflict.size(), 12U) << cells[1];
        ++files;
    }
    EXPECT_GT(files, 0U);
}

} // namespace read_test
} // namespace promtact::history
