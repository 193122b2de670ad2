// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Only one test needs TLC. The others use its recorded output, which is also the fuzzer's corpus.
#include <filesystem>
#include <fstream>
#include <string>

#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/tla/report.hpp>
#include <promtact/tla/traces.hpp>

#include "test_paths.hpp"

namespace promtact::tla {
namespace model_test {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string recorded_path(const std::string& name) {
    return test_source_path("verification/tla/runner/corpus/tlc_output_fuzz/" + name + ".txt");
}
std::string recorded(const std::string& name) {
    return read_text_file(recorded_path(name), Bytes{1U << 20}).value();
}
std::string replaced(std::string text, const std::string& from, const std::string& to) {
    return text.replace(text.find(from), from.size(), to);
}
Outcome outcome_of(const std::string& output, Group group = Group::models, int exit_code = 0) {
    return assess({.name = "m", .group = group}, parse_tlc(output).value(), exit_code);
}

TEST(TlcOutput, ReadsACompletedRun) {
    const Outcome outcome = outcome_of(recorded("completed"));
    EXPECT_EQ(
        report_text(outcome),
        "model=m verdict=pass states_generated=45145 distinct=14210 left_on_queue=0 depth=24 "
        "violations=0 collision_optimistic=2.4E-11 duration=\"03s\"\n");
    EXPECT_EQ(outcome.report.reached.size(), 3U);
}

TEST(TlcOutput, ReadsAViolation) {
    const Outcome outcome = outcome_of(recorded("violation"));
    EXPECT_EQ(outcome.reason, "violated ElectionSafety");
    EXPECT_THAT(outcome.report.counterexample, HasSubstr("elected = <<{1, 2}>>"));
}

TEST(TlcOutput, NamesAViolationInTheInitialState) {
    const std::string output = recorded("initial");
    const std::string line = "Invariant SomeoneLeads is violated by the initial state:";
    for (const std::string& text :
         {output, replaced(output, "Invariant", "Property"),
          replaced(output, line, "The invariant of SomeoneLeads is equal to FALSE")}) {
        const Outcome outcome = outcome_of(text, Group::models, 12);
        EXPECT_EQ(outcome.verdict, "fail");
        EXPECT_EQ(outcome.reason, "violated SomeoneLeads in the initial state");
        EXPECT_THAT(outcome.report.counterexample, HasSubstr("elected = <<{}, {}>>"));
        EXPECT_FALSE(outcome_of(text, Group::mutants, 12).passed()) << "the mutant never ran";
    }
}

TEST(TlcOutput, ReadsADeadlockAsARejectedTrace) {
    const Outcome outcome = outcome_of(recorded("deadlock"), Group::traces);
    EXPECT_THAT(outcome.report.violations, ElementsAre("deadlock"));
    EXPECT_THAT(outcome.reason, ::testing::ContainsRegex("at seed [0-9]+ event [0-9]+ Send node"));
}

TEST(TlcOutput, ReportsEachViolationOnce) {
    const auto report =
        parse_tlc(recorded("violation") + recorded("deadlock") + recorded("violation"));
    EXPECT_THAT(report.value().violations, ElementsAre("ElectionSafety", "deadlock"));
}

TEST(TlcOutput, RefusesUnreadableOutput) {
    const std::string whole = recorded("completed");
    for (std::size_t size = 0; size < whole.rfind("queue.") + 6; ++size)
        EXPECT_FALSE(parse_tlc(whole.substr(0, size))) << size;
    EXPECT_FALSE(parse_tlc(replaced(whole, "45145", "99999999999999999999")));
    EXPECT_FALSE(parse_tlc(recorded("killed"))) << "progress lines are not a result";
    const auto failed = parse_tlc("Error: Java ran out of memory.\n" + whole);
    EXPECT_THAT(failed.error().context, HasSubstr("out of memory"));
}

TEST(TlcVerdict, AViolationOverridesTheCompletionBanner) {
    const Outcome outcome = outcome_of(recorded("violation") + recorded("completed"));
    EXPECT_FALSE(outcome.report.completed);
    EXPECT_FALSE(outcome.passed());
}

TEST(TlcVerdict, AnIncompleteRunFails) {
    const std::string whole = recorded("completed");
    EXPECT_FALSE(outcome_of(replaced(whole, " 0 states left", " 7 states left")).passed());
    EXPECT_FALSE(outcome_of(replaced(whole, "Model checking completed", "")).passed());
    EXPECT_FALSE(outcome_of(whole, Group::models, 137).passed());
}

TEST(TlcVerdict, AMissedGoalIsVacuous) {
    const Outcome outcome =
        outcome_of(replaced(recorded("completed"), R"(<<"reached", "two_leaders">>)", ""));
    EXPECT_EQ(outcome.verdict, "vacuous");
    EXPECT_EQ(outcome.reason, "never reached two_leaders");
}

TEST(TlcVerdict, AMutantPassesOnlyIfRejected) {
    EXPECT_TRUE(outcome_of(recorded("violation"), Group::mutants, 12).passed());
    EXPECT_FALSE(outcome_of(recorded("completed"), Group::mutants).passed());
    EXPECT_FALSE(outcome_of(recorded("completed"), Group::core_mutants).passed());
}

TEST(TlcReport, SumsModelsAndListsOnlyUnexpectedViolations) {
    std::vector outcomes(2, outcome_of(recorded("completed")));
    outcomes.push_back(outcome_of(recorded("violation"), Group::mutants));
    const JsonValue good = read_json(report_json(outcomes, {}, {}), "report").value();
    EXPECT_EQ(good.find("distinctStates")->integer, 2 * 14210U);
    EXPECT_EQ(good.find("violations")->kind, JsonKind::null);
    EXPECT_TRUE(good.find("completed")->truth);

    outcomes.push_back(outcome_of(recorded("violation")));
    const JsonValue bad = read_json(report_json(outcomes, {}, {}), "report").value();
    EXPECT_EQ(bad.find("verdict")->text, "fail");
    EXPECT_EQ(bad.find("violations")->children.at(0).text, "ElectionSafety");
    EXPECT_FALSE(bad.find("completed")->truth);
}

/// Runs the smoke check with a shell script in place of java.
Result<Outcome> run_with(const std::string& script, RunOptions options = {}) {
    const fs::path root = test_build_path("tlc runner " + std::to_string(::getpid()));
    options.scratch = root / "scratch";
    fs::create_directories(options.scratch);
    std::ofstream(root / "java") << "#!/bin/sh\nset -e\n" << script << '\n';
    fs::permissions(root / "java", fs::perms::owner_all);
    const Specification files = builtin_specification();
    auto outcome =
        run_check({.java = root / "java"}, files, select_checks(files, "smoke")->front(), options);
    EXPECT_TRUE(fs::is_empty(options.scratch));
    fs::remove_all(root);
    return outcome;
}

TEST(TlcRunner, ProvidesTheModelAndTurnsStatisticsOff) {
    const auto outcome = run_with(
        "grep -qx NO_STATISTICS \"${1#-Duser.home=}/.tlaplus/esc.txt\"\n"
        "ls Raft.tla RaftModels.tla model.cfg\ncat '" +
        recorded_path("completed") + "'");
    ASSERT_TRUE(outcome) << outcome.error().context;
    EXPECT_TRUE(outcome->passed());
}

TEST(TlcRunner, TraceValidationNamesTheReleaseThatItNeeds) {
    const fs::path jar = test_build_path("tlc " + std::to_string(::getpid()) + ".jar");
    const auto found = [&](const std::string& names) {
        std::ofstream(jar) << names << "PK\5\6"; // all that is read of the archive
        auto tlc = find_tlc(jar);
        fs::remove(jar);
        return tlc;
    };
    const auto stable = found("tlc2/TLC.class tlc2/module/Naturals.class");
    if (!stable && stable.error().code == Errc::unsupported) GTEST_SKIP() << "no java";
    const Specification files = builtin_specification();
    const Check traces = select_checks(files, "traces")->front();
    EXPECT_TRUE(check_available(*stable, select_checks(files, "smoke")->front()));
    const auto refused = run_check(*stable, files, traces, {});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::unsupported);
    EXPECT_THAT(refused.error().context, HasSubstr("needs TLC 1.8.0 or later"));
    EXPECT_TRUE(check_available(*found("tlc2/TLC.class tlc2/module/Json.class"), traces));
}

TEST(TlcRunner, ATimeoutIsAnError) {
    const auto outcome = run_with("sleep 50", {.timeout = std::chrono::milliseconds{1}});
    EXPECT_EQ(outcome.error().code, Errc::timeout);
}

TEST(TlcRunner, ReportsProgressWhileRunningAndCanBeCancelled) {
    std::string progress;
    const auto outcome = run_with(
        "sleep 0.3; cat '" + recorded_path("killed") + "'; sleep 50",
        {.on_progress = [&](std::string_view line) { progress = line; },
         .cancelled = [&] { return !progress.empty(); }});
    EXPECT_EQ(outcome.error().code, Errc::cancelled);
    EXPECT_THAT(progress, HasSubstr("distinct states found"));
}

TEST(TlaChecks, AreSelectedByNameOrGroup) {
    const Specification files = builtin_specification();
    EXPECT_EQ(select_checks(files, "smoke, traces,smoke")->size(), 2U);
    EXPECT_GE(select_checks(files, "mutants")->size(), 6U);
    EXPECT_THAT(select_checks(files, "smoke,smok").error().context, HasSubstr("\"smok\""));
    EXPECT_FALSE(select_checks(files, ""));
}

TEST(TlaTraces, AreReproducibleJsonWithFaultsAndMembershipChanges) {
    const std::string lines = export_traces(1, 10).value();
    const std::string last = export_traces(10, 1).value();
    EXPECT_TRUE(lines.ends_with(last));
    EXPECT_TRUE(read_json(last, "trace"));
    for (const char* event : {"Restart", "Install", "Reconfigure", "ServeRead"})
        EXPECT_NE(lines.find(event), std::string::npos) << event;
}

// In these runs a node restarts with a term that it had not announced, and rejects an older leader.
TEST(TlaTraces, ARecoveredTermCanReachOtherNodes) {
    const Specification files = builtin_specification();
    const Check check = select_checks(files, "traces").value().at(0);
    const auto tlc = find_tlc();
    if (!tlc || !tlc->validates_traces) GTEST_SKIP() << "needs TLC 1.8.0 in TLA2TOOLS_JAR";
    for (const std::uint64_t seed : {925U, 5097U}) {
        const Outcome outcome = run_check(*tlc, files, check, {.seed = seed, .runs = 1}).value();
        EXPECT_TRUE(outcome.report.violations.empty()) << outcome.reason;
        EXPECT_TRUE(outcome.report.exhaustive()) << seed;
    }
}

// The two largest models restart no node, so they never evaluate Recover. Their results may be for
// a text that differs in exactly these lines of it.
bool differs_only_in_recover(Specification files, const Check& check, const std::string& hash) {
    if (check.name != "election" && check.name != "replication") return false;
    constexpr std::string_view lines =
        R"(net' = [net EXCEPT !.term = Max(@, image.term)]  \* any rejection now carries this term
        /\ UNCHANGED <<options, )";
    std::string& text = files.at("Raft.tla");
    const std::size_t at = text.find(lines, text.find("Recover(n, found, commit) =="));
    if (at == std::string::npos) return false;
    text.replace(at, lines.size(), "UNCHANGED <<options, net, ");
    return hash == specification_hash(files, check);
}

TEST(TlaResults, EveryCheckPassedOnTheCurrentSpecification) {
    const Specification files = load_specification(test_source_path("verification/tla")).value();
    EXPECT_TRUE(files == builtin_specification());
    const std::vector<Check> checks = select_checks(files, "all").value();
    std::uint64_t distinct = 0;
    for (const Check& check : checks) {
        SCOPED_TRACE("promtact verify --out results/tla --model " + check.name);
        const std::string path = test_source_path("results/tla/" + check.name + ".json");
        const auto text = read_text_file(path, Bytes{1U << 20});
        ASSERT_TRUE(text) << path;
        const JsonValue result = read_json(*text, path).value().find("checks")->children.at(0);
        const std::string hash = result.find("specificationSha256")->text;
        EXPECT_TRUE(
            hash == specification_hash(files, check) ||
            differs_only_in_recover(files, check, hash));
        EXPECT_EQ(result.find("verdict")->text, "pass");
        if (check.group != Group::models) continue;
        EXPECT_FALSE(result.find("reached")->children.empty());
        distinct += result.find("distinctStates")->integer;
    }
    EXPECT_GT(distinct, 6'200'000U);
}

} // namespace model_test
} // namespace promtact::tla
