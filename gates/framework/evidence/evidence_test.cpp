// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/gates/evidence.hpp>

#include "testing/evidence_tree_internal.hpp"

namespace promtact::gates {
namespace {

using fakes::catalog_of_two;
using fakes::FakeHistory;
using fakes::Tree;
using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

TEST(Evidence, ChecksCleanAfterRendering) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    tree.add(1500);
    tree.render(history);
    const Findings findings = tree.check(history);
    EXPECT_THAT(findings.problems, IsEmpty());
    EXPECT_THAT(findings.notes, IsEmpty());
}

TEST(Evidence, TheReadmesExcerptFollowsTheRunThatItNames) {
    Tree tree;
    FakeHistory history;
    tree.write(
        "README.md",
        tree.read("README.md") + std::string(excerpt_begin) + std::string(excerpt_end));
    tree.add(1000);
    tree.render(history);
    const CampaignName later = tree.add(1500, [](GateRecord& one) { one.summary = "7 of 7"; });
    EXPECT_THAT(tree.check(history).problems, testing::Contains(HasSubstr("README.md")));
    tree.render(history);
    EXPECT_THAT(
        tree.read("README.md"),
        AllOf(
            testing::ContainsRegex("\nPASS +good +7 of 7 "), HasSubstr("\nThis host is "),
            HasSubstr("run](results/hosts/test-host/" + later.campaign + ")")));
}

TEST(Evidence, APageMayLackAGateOnlyIfThatHasNoResult) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    tree.render(history);
    constexpr GateInfo added{.id = "new_one", .title = "a gate of the next release"};
    std::vector<GateEntry> next = catalog_of_two;
    next.push_back({&added, next[0].body});

    const Findings upgraded = check_evidence(tree.root(), next, history);
    EXPECT_THAT(upgraded.problems, IsEmpty());
    EXPECT_THAT(upgraded.notes, testing::ElementsAre(HasSubstr("does not list the gate new_one")));

    const std::string page = tree.read("results/STATUS.md");
    tree.write("results/STATUS.md", page.substr(0, page.rfind("\n|") + 1));
    EXPECT_THAT(tree.check(history).problems, testing::ElementsAre(HasSubstr("grey\\_one")));
}

TEST(Evidence, RendersTheSameBytesEveryTime) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    tree.render(history);
    const std::string before = tree.read("results/EVIDENCE.md");
    Findings findings;
    const auto changed = write_documents(
        tree.root(),
        render_evidence(
            load_evidence(tree.root(), catalog_of_two, history, findings), catalog_of_two));
    EXPECT_THAT(*changed, IsEmpty());
    EXPECT_EQ(tree.read("results/EVIDENCE.md"), before);
}

TEST(Evidence, SaysWhatAResultDoesNotEstablishAndKeepsGreyGrey) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    tree.render(history);
    EXPECT_THAT(
        tree.read("results/EVIDENCE.md"),
        AllOf(
            HasSubstr(
                "(hosts/test-host/README.md#grey_one-not-run-unsupported) | not run: unsupported"),
            HasSubstr("A \\| B &lt;C&gt;"), Not(HasSubstr("Does not establish"))));
    EXPECT_THAT(
        tree.read("results/hosts/test-host/README.md"),
        AllOf(
            HasSubstr("Command: `promtact gates`"),
            HasSubstr("Does not establish: anything about this host"),
            HasSubstr("### grey\\_one: not run: unsupported"),
            HasSubstr("needs CONFIG\\_NET\\_SCH\\_NETEM"), HasSubstr("observed fail (it is off)"),
            HasSubstr("A \\| B &lt;C&gt;")));
    EXPECT_THAT(
        tree.read("results/STATUS.md"),
        HasSubstr("| a gate for tests | good | pass | anything about this host |"));
    EXPECT_THAT(tree.read("README.md"), AllOf(HasSubstr("500 of 500"), HasSubstr("\n\nend\n")));
}

TEST(Evidence, MarksResultsOfOtherCommitsWithTheirAgeWhateverTheHistorySays) {
    Tree tree;
    const auto add = [&](const char* id, char commit, const char* started) {
        const auto edit = [&](GateRecord& record) {
            record.id = id;
            record.run.commit = std::string(40, commit);
            record.run.started_at = started;
        };
        tree.add(1000, edit, false);
    };
    add("weeks", 'a', "2026-11-01T12:00:00Z");
    add("same_commit", 'd', "2026-11-20T12:00:00Z");
    add("newest", 'd', "2026-11-29T12:00:00Z");
    add("hour", 'b', "2026-11-29T10:30:00Z");
    add("minutes", 'c', "2026-11-29T11:55:00Z");
    FakeHistory history;
    tree.render(history);
    for (const char* cells :
         {"is of 2026-11-29, ddddddd.", "| 2026-11-01, aaaaaaa | 28 days older |",
          "| 2026-11-20, ddddddd |  |", "| 2026-11-29, ddddddd |  |",
          "| 2026-11-29, bbbbbbb | 1 hour older |", "| 2026-11-29, ccccccc | under 1 hour older |"})
        EXPECT_THAT(tree.read("results/EVIDENCE.md"), HasSubstr(cells));
    struct NoHistory final : History {
        Ancestry ancestry(std::string_view) override { return Ancestry::unknown; }
        std::optional<std::vector<std::string>>
        changed_since(std::string_view, const std::vector<std::string>&) override {
            return std::nullopt;
        }
    } none;
    EXPECT_THAT(tree.check(none).problems, IsEmpty());
}

TEST(Evidence, DrawsCurvesOfEarlierCampaignsBesideTheNewest) {
    Tree tree;
    FakeHistory history;
    const CampaignName first = tree.add(1000);
    const CampaignName second = tree.add(1500);
    tree.render(history);
    const std::string page = tree.read("results/hosts/test-host/README.md");
    EXPECT_THAT(page, HasSubstr("(figures/good.latency.svg)"));
    EXPECT_THAT(
        tree.read("results/hosts/test-host/figures/good.latency.cdf.svg"),
        AllOf(HasSubstr(first.campaign), HasSubstr(second.campaign)));
}

TEST(Evidence, ShowsTheFirstMeasurementsAndNotesAndLinksToTheRest) {
    Tree tree;
    FakeHistory history;
    const CampaignName name = tree.add(1000, [](GateRecord& record) {
        record.measurements.push_back({"third", "count", "counted", Scalar{3}});
        record.measurements.push_back({"fourth", "count", "counted", Scalar{4}});
        record.notes = {"a", "b", "c", "d"};
    });
    tree.render(history);
    const std::string file = name.campaign + "/good.json";
    EXPECT_THAT(
        tree.read("results/hosts/test-host/README.md"),
        AllOf(
            HasSubstr("| third |"), Not(HasSubstr("fourth")), HasSubstr("Note: c"),
            Not(HasSubstr("Note: d")), HasSubstr("4 measurements, 4 notes](" + file + ")")));
    EXPECT_THAT(tree.read("results/hosts/test-host/" + file), HasSubstr("fourth"));
}

TEST(Evidence, ANewerCampaignReplacesOnlyWhatItAnswered) {
    Tree tree;
    FakeHistory history;
    tree.add(1000);
    const CampaignName second = tree.add(1500, {}, false);
    tree.render(history);
    for (const char* page : {"results/EVIDENCE.md", "results/hosts/test-host/README.md"}) {
        EXPECT_THAT(
            tree.read(page), AllOf(HasSubstr("not run: unsupported"), HasSubstr(second.campaign)))
            << page;
    }
    EXPECT_THAT(tree.read("README.md"), HasSubstr("`grey_one` (not run: unsupported)"));
    EXPECT_THAT(tree.read("results/STATUS.md"), HasSubstr("| grey\\_one | not run:"));
}

TEST(Evidence, WithoutAcceptedResultsClaimsNothing) {
    Tree tree;
    FakeHistory history;
    tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
    tree.render(history);
    EXPECT_THAT(tree.read("results/EVIDENCE.md"), HasSubstr("No result has been accepted yet."));
    EXPECT_THAT(tree.read("results/STATUS.md"), HasSubstr("| good | no accepted result |"));
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
}

} // namespace
} // namespace promtact::gates
