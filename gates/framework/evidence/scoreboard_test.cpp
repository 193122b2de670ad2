// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <functional>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/gates/evidence.hpp>

#include "testing/evidence_tree_internal.hpp"

namespace promtact::gates {
namespace scoreboard_test {

using fakes::FakeHistory;
using fakes::Tree;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr std::array<std::string_view, 2> oracles{"one leader a term", "replicas agree"};
constexpr std::string_view catalogue = "# what this is\n"
                                       "## A two lead\nfile: a.cpp\n<<<<\nx\n====\ny\n>>>>\n\n"
                                       "# --- more ---\n\n"
                                       "## B one differs\nkind: safety\n\n"
                                       "## C nobody can\nnot applicable: a disk\n";
constexpr const char* board_file = "results/hosts/test-host/raft_mutants.json";

Score found(const std::string& mutant, std::string_view digest, std::string_view property) {
    return {
        .mutant = mutant,
        .digest = std::string(digest),
        .strategy = "swarm",
        .killed = true,
        .property = std::string(property),
        .scenario = "storm",
        .seed = 7,
        .seeds = 12,
        .processor_ns = 3'000'000,
        .limit_ns = 600'000'000'000,
        .small = 4,
        .runs = 5,
        .seen = {{std::string(property), 5, 5}},
        .commit = fakes::commit};
}

/// Each of two oracles alone finds one of two mistakes.
std::vector<Score> whole_board() {
    const auto listed = listed_mutants(catalogue);
    Score control{.mutant = "correct", .strategy = "swarm", .limit_ns = 1, .commit = fakes::commit};
    return {
        control, found("A", listed[0].digest, oracles[0]),
        found("B", listed[1].digest, oracles[1])};
}

struct Sabotage {
    const char* name;
    std::function<void(std::vector<Score>&, std::string& catalogue, std::string& shared)> act;
    const char* says; // empty: nothing
};

class Scoreboard : public testing::TestWithParam<Sabotage> {};

TEST_P(Scoreboard, IsRefusedWhen) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    std::vector<Score> scores = whole_board();
    std::string listed(catalogue);
    std::string shared;
    GetParam().act(scores, listed, shared);
    tree.write("harness/mutants/catalogue.txt", listed);
    tree.write("harness/mutants/shared_oracles.txt", shared);
    tree.write(board_file, to_json(scores));
    tree.render(history);
    const std::vector<std::string> problems =
        check_evidence(tree.root(), fakes::catalog_of_two, history, oracles).problems;
    if (std::string_view(GetParam().says).empty()) {
        EXPECT_THAT(problems, IsEmpty());
    } else {
        EXPECT_THAT(problems, ElementsAre(HasSubstr(GetParam().says)));
    }
}

using Scores = std::vector<Score>;
INSTANTIATE_TEST_SUITE_P(
    Rules, Scoreboard,
    testing::Values(
        Sabotage{"NothingIsWrongItIsNot", [](Scores&, std::string&, std::string&) {}, ""},
        Sabotage{
            "AMistakeIsGone",
            [](Scores& scores, std::string&, std::string&) {
                scores.push_back(found("Z", "00", oracles[0]));
            },
            "Z has a score but is not in the catalogue"},
        Sabotage{
            "AnOracleIsNeverAlone",
            [](Scores& scores, std::string&, std::string&) {
                scores[2].seen = {{std::string(oracles[0]), 1, 0}, {std::string(oracles[1]), 5, 2}};
            },
            "no mutant is killed by \"replicas agree\" alone"},
        Sabotage{
            "AnOracleIsNeverAloneWithAReason",
            [](Scores& scores, std::string&, std::string& shared) {
                scores[2].seen = {{std::string(oracles[0]), 1, 0}, {std::string(oracles[1]), 5, 2}};
                shared = "# why\nreplicas agree: it names the place\n";
            },
            ""},
        Sabotage{
            "AReasonIsNotNeeded",
            [](Scores&, std::string&, std::string& shared) {
                shared = "replicas agree: it names the place\n";
            },
            "\"replicas agree\" alone finds B"},
        Sabotage{
            "AnExcuseHasNoReason",
            [](Scores&, std::string&, std::string& shared) { shared = "replicas agree\n"; },
            "gives no reason"},
        Sabotage{
            "AnExcuseIsForNobody",
            [](Scores&, std::string&, std::string& shared) { shared = "nobody: is here\n"; },
            "nothing judges \"nobody\""}),
    [](const testing::TestParamInfo<Sabotage>& row) { return row.param.name; });

INSTANTIATE_TEST_SUITE_P(
    Origins, Scoreboard,
    testing::Values(
        Sabotage{
            "TheCorrectOneWasNotTried",
            [](Scores& scores, std::string&, std::string&) { scores.erase(scores.begin()); },
            "unmodified Raft was not tried"},
        Sabotage{
            "TheCorrectOneIsWrong",
            [](Scores& scores, std::string&, std::string&) {
                scores[0].killed = true;
                scores[0].property = oracles[0];
            },
            "unmodified Raft breaks \"one leader a term\""},
        Sabotage{
            "ARowComesFromNoCommit",
            [](Scores& scores, std::string&, std::string&) { scores[1].dirty = true; },
            "A comes from a tree with uncommitted changes"}),
    [](const testing::TestParamInfo<Sabotage>& row) { return row.param.name; });

TEST(ScoreboardCheck, SaysThatThereIsNone) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    tree.write("harness/mutants/catalogue.txt", std::string(catalogue));
    tree.render(history);
    const Findings findings = check_evidence(tree.root(), fakes::catalog_of_two, history, oracles);
    EXPECT_THAT(findings.problems, IsEmpty());
    EXPECT_THAT(findings.notes, Contains(HasSubstr("no host has one yet")));
}

TEST(ScoreboardCheck, EditedAndNewMutantsAreNotYetRerun) {
    Tree tree;
    FakeHistory history;
    const char* file = "harness/mutants/catalogue.txt";
    tree.add(1000);
    tree.write(file, std::string(catalogue));
    tree.write(board_file, to_json(whole_board()));
    tree.render(history);
    tree.replace(file, "two lead\nfile: a.cpp", "another title\nfile: moved/a.cpp");
    EXPECT_THAT(tree.check(history).notes, IsEmpty());

    tree.replace(file, "y\n>>>>\n", "z\n>>>>\n## D new\n");
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
    EXPECT_THAT(tree.check(history).notes, Contains(HasSubstr("A is not yet rerun")));
    tree.render(history);
    EXPECT_THAT(tree.read("results/hosts/test-host/MUTANTS.md"), HasSubstr("not yet rerun: A, D."));
}

TEST(ScoreboardCheck, AMissingCatalogueIsAnError) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    tree.write(board_file, to_json(whole_board()));
    tree.render(history);
    EXPECT_THAT(tree.check(history).problems, ElementsAre(HasSubstr("catalogue.txt")));
}

// The same constant stands in harness/mutants/generate_test.py.
TEST(ScoreboardCatalogue, HasTheDigestsOfTheGenerator) {
    const auto listed = listed_mutants(catalogue);
    ASSERT_EQ(listed.size(), 3U);
    EXPECT_EQ(listed[0].digest, "546efa45ac72b788");
    EXPECT_FALSE(listed[1].absent);
    EXPECT_TRUE(listed[2].absent);
}

TEST(ScoreboardCheck, AnInterruptedBoardIsSaidToBeOne) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    std::vector<Score> scores = whole_board();
    scores[2] = {.mutant = "B", .digest = scores[2].digest, .commit = fakes::commit};
    tree.write("harness/mutants/catalogue.txt", std::string(catalogue));
    tree.write(board_file, to_json(scores));
    tree.render(history);
    const Findings findings = check_evidence(tree.root(), fakes::catalog_of_two, history, oracles);
    EXPECT_THAT(findings.problems, IsEmpty());
    EXPECT_THAT(findings.notes, Contains(HasSubstr("1 mutants are not yet run")));
    EXPECT_THAT(tree.read("results/hosts/test-host/MUTANTS.md"), HasSubstr("Not yet run: 1"));
}

TEST(ScoreboardFile, ReadsWhatItWrote) {
    const std::vector<Score> scores = whole_board();
    const auto read = scores_from_json(to_json(scores), "board");
    ASSERT_TRUE(read) << read.error().context;
    EXPECT_EQ(*read, scores);
    std::vector<Score> twice = scores;
    twice.push_back(scores[1]);
    EXPECT_FALSE(scores_from_json(to_json(twice), "board"));
}

} // namespace scoreboard_test
} // namespace promtact::gates
