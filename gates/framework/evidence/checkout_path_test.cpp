// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/gates/evidence.hpp>

#include "checkout_path_internal.hpp"
#include "other_programs_internal.hpp"
#include "testing/evidence_tree_internal.hpp"

namespace promtact::gates {
namespace checkout_path_test {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

TEST(CheckoutPath, BecomesRelativeInProseJsonAndHtml) {
    for (const auto& [text, relative] : std::vector<std::pair<std::string, std::string>>{
             {"/code", "."},
             {"<td>/code/results/hosts</td>", "<td>results/hosts</td>"},
             {R"(["/code/bin/x", "--dir=/code", "/code/"])", R"(["bin/x", "--dir=.", "./"])"},
             {R"("failed:\n/code/a, /code/.git")", R"("failed:\na, .git")"},
             {"in /other/clone/results/hosts/h", "in results/hosts/h"}})
        EXPECT_EQ(without_checkout_path(text, "/code"), relative);
    EXPECT_EQ(without_checkout_path(">/R&amp;D 1/build<", "/R&D 1"), ">build<");
    EXPECT_EQ(without_checkout_path(R"("/a\"b/build")", "/a\"b"), R"("build")");
}

TEST(CheckoutPath, OtherPathsStay) {
    for (const char* text :
         {"<code>x</code>", "/codec/x", "/code.old/x", "/var/code/x", "build/code", "/var/tmp",
          "results/hosts", "/a/results/hostsfile", "https://example.org/results/hosts"})
        EXPECT_EQ(without_checkout_path(text, "/code"), text);
    EXPECT_EQ(without_checkout_path("1 / 2 in /var/tmp", "/"), "1 / 2 in /var/tmp");
}

// A failure with `path` in its host facts, its reason and its report.
CampaignName record_with(fakes::Tree& tree, const std::string& path) {
    auto writer = CampaignWriter::open(tree.root() / "results/hosts", "test-host");
    HostFacts facts = fakes::fixed_facts();
    facts.storage.mount_options = "upperdir=" + path;
    GateRecord record = fakes::good_record(1000);
    record.verdict = Verdict::fail;
    record.reason = "cannot write " + path;
    EXPECT_TRUE(writer->write_host(facts));
    EXPECT_TRUE(writer->add(record));
    EXPECT_TRUE(writer->add_report("<table>\n<td>" + path + "</td>\n"));
    CampaignName name{"test-host", writer->finish(1'800'000'000, fakes::commit)->filename()};
    tree.write("results/accepted.json", to_json(std::vector{name}));
    return name;
}

TEST(CheckoutPath, FailsTheCheckUntilAcceptRemovesIt) {
    for (const bool here : {true, false}) {
        fakes::Tree tree;
        fakes::FakeHistory history;
        const fs::path checkout = here ? fs::canonical(tree.root()) : "/other/clone";
        const std::string inside = here ? "build/x" : "results/hosts";
        const CampaignName name = record_with(tree, checkout / inside);
        const fs::path place = fakes::place_of(name);
        tree.render(history);
        EXPECT_THAT(
            tree.check(history).problems,
            ElementsAre(
                HasSubstr("host.json:"), HasSubstr("good.json:"),
                HasSubstr("report.html:2: contains the absolute path of a checkout")));

        EXPECT_THAT(accept_campaigns(tree.root(), history).problems, IsEmpty());
        tree.render(history);

        EXPECT_THAT(tree.check(history).problems, IsEmpty());
        EXPECT_EQ(tree.read(place / "report.html"), "<table>\n<td>" + inside + "</td>\n");
        const auto campaign = load_campaign(tree.root() / place);
        ASSERT_TRUE(campaign) << campaign.error().context;
        EXPECT_EQ(campaign->records.at(0).verdict, Verdict::fail);
        EXPECT_EQ(campaign->records.at(0).reason, "cannot write " + inside);
        EXPECT_THAT(accept_campaigns(tree.root(), history).notes, IsEmpty());
    }
}

TEST(OtherPrograms, LoseTheirNamePidCgroupAndFile) {
    for (const auto& [text, anonymous] : std::vector<std::pair<std::string, std::string>>{
             {R"({"a": "tmux: \"x> (pid 7) has my (1).db open for writing", "b": 1})",
              R"({"a": "another program has a file open for writing", "b": 1})"},
             {"ok (in memory, because my db (pid 7) has x locked), 5 nodes",
              "ok (in memory, because another program has a file locked), 5 nodes"},
             {"the I/O of dd (pid 7, cgroup a(b).service); skipped: cp (pid 8) delayed (a lot)",
              "the I/O of another program; skipped: another program delayed (a lot)"},
             {"cut short (pid 7) has sec", "another program has a file"}}) {
        EXPECT_EQ(without_other_programs(text, Syntax::json), anonymous);
        EXPECT_EQ(without_other_programs(anonymous, Syntax::json), anonymous);
    }
    EXPECT_EQ(
        without_other_programs("<li>a&gt;\\ (pid 7) delayed</li>", Syntax::html),
        "<li>another program delayed</li>");
}

TEST(OtherPrograms, FailTheCheckUntilAcceptRemovesThem) {
    fakes::Tree tree;
    fakes::FakeHistory history;
    record_with(tree, "because secretd (pid 4711) has secret.db locked");
    tree.render(history);
    EXPECT_THAT(
        tree.check(history).problems, testing::Contains(HasSubstr("names another program")));

    EXPECT_THAT(accept_campaigns(tree.root(), history).problems, IsEmpty());
    tree.render(history);

    EXPECT_THAT(tree.check(history).problems, IsEmpty());
    for (const auto& file : fs::recursive_directory_iterator(tree.root())) {
        if (!file.is_regular_file()) continue;
        EXPECT_THAT(
            tree.read(file.path()), testing::Not(testing::ContainsRegex("secret|pid 4711")));
    }
}

TEST(CheckoutPath, IsAllowedInACampaignThatIsNotAccepted) {
    fakes::Tree tree;
    fakes::FakeHistory history;
    record_with(tree, fs::canonical(tree.root()));
    tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
    tree.render(history);
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
}

} // namespace checkout_path_test
} // namespace promtact::gates
