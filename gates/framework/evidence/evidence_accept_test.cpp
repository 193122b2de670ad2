// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/gates/evidence.hpp>
#include <promtact/gates/origin.hpp>

#include "testing/evidence_tree_internal.hpp"
#include "testing/host_results_internal.hpp"

namespace promtact::gates {
namespace evidence_accept_test {

using testing::AllOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class EvidenceAccept : public testing::Test {
  public:
    // Records a campaign of one result without accepting it.
    CampaignName record(const char* sample, Verdict verdict, const std::string& id = "good") {
        const auto edit = [&](GateRecord& result) {
            result.id = id;
            result.sample = sample;
            result.revision = revision;
            if (verdict == Verdict::denied) result.measurements.clear();
            result.verdict = verdict;
            result.run.dirty = dirty;
            if (verdict != Verdict::pass) result.reason = "the reason";
            if (verdict == Verdict::unsupported) result.reason = "inconclusive: too noisy";
            if (is_grey(verdict)) result.control.reset();
        };
        CampaignName name = tree.add(1000, edit, false);
        tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
        return name;
    }
    CampaignName snapshot_check(Verdict verdict, const std::vector<Parameter>& parameters = {}) {
        const auto edit = [&](GateRecord& result) {
            result.id = "disk_at_work";
            result.verdict = verdict;
            result.parameters = parameters;
            for (const Parameter& parameter : parameters)
                result.run.command.push_back(parameter.name);
            if (verdict == Verdict::fail) result.reason = "the log stalled";
        };
        CampaignName name = tree.add(1000, edit, false);
        tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
        return name;
    }
    // Leaves accepted.json as it is. An empty machine stands for a release without fingerprints.
    CampaignName measure(const std::string& machine) {
        const std::string list = tree.read("results/accepted.json");
        CampaignName name = tree.add(
            1000,
            [&](GateRecord& result) {
                if (!machine.empty()) set_origin(result, {machine, "disk"});
            },
            false);
        tree.write(
            "results/accepted.json", list.empty() ? to_json(std::vector<CampaignName>{}) : list);
        return name;
    }
    // The campaigns that are on disk after accepting.
    std::vector<CampaignName> accept(std::string_view replaced = {}) {
        findings = accept_campaigns(tree.root(), history, replaced);
        tree.render(history);
        return list_campaigns(tree.root() / "results/hosts");
    }
    void headline(const std::string& text) const {
        tree.write(
            "results/headlines.json",
            R"({"schema": "promtact.headlines/1", "headlines": [{"result": "later", "label": "No"},
                {"result": "good", "label": "Good", "text": ")" +
                text + "\"}]}");
    }

    fakes::Tree tree;
    fakes::FakeHistory history;
    Findings findings;
    bool dirty = false;
    std::uint64_t revision = 1;
};

TEST_F(EvidenceAccept, KeepsOnlyCampaignsWithALatestResult) {
    record("full", Verdict::pass);
    const CampaignName other = record("full", Verdict::pass, "other");
    const CampaignName newest = record("full", Verdict::pass);
    EXPECT_THAT(accept(), ElementsAre(other, newest));
    EXPECT_EQ(tree.read("results/accepted.json"), to_json(std::vector{other, newest}));
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
}

TEST_F(EvidenceAccept, EachMachineOfOneNameSupersedesOnlyItsOwnResults) {
    const CampaignName first = measure("a");
    const CampaignName second = measure("../b");
    tree.write(fakes::place_of(second) / "notes.txt", "mine");
    const std::vector<CampaignName> both = accept();
    const std::string host = both.back().host;
    EXPECT_THAT(host, testing::MatchesRegex("test-host-[0-9a-f]{6}"));
    EXPECT_THAT(both, ElementsAre(first, CampaignName{host, second.campaign}));
    EXPECT_EQ(tree.read(fakes::place_of(both.back()) / "notes.txt"), "mine");

    const CampaignName second_again{host, measure("../b").campaign};
    EXPECT_THAT(accept(), ElementsAre(first, second_again));
    const CampaignName first_again = measure("a");
    EXPECT_THAT(accept(), ElementsAre(first_again, second_again));
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
}

TEST_F(EvidenceAccept, KeepsAHostWhoseMachineIsUnknown) {
    const CampaignName unknown = measure("");
    accept();
    measure("a");
    EXPECT_THAT(accept(), ElementsAre(unknown, testing::_));
}

TEST_F(EvidenceAccept, FinishesAMoveThatWasInterrupted) {
    measure("a");
    accept();
    const std::filesystem::path place = tree.root() / fakes::place_of(measure("b"));
    const std::string list = tree.read("results/accepted.json");
    std::filesystem::copy(place, tree.root() / "saved");
    const std::vector<CampaignName> both = accept();
    for (const std::string& written : {list, tree.read("results/accepted.json")}) {
        tree.write("results/accepted.json", written);
        std::filesystem::copy(tree.root() / "saved", place);
        EXPECT_EQ(accept(), both);
        EXPECT_THAT(findings.problems, IsEmpty());
    }
}

TEST_F(EvidenceAccept, ReplacesAHostOnlyByAnotherMachine) {
    const CampaignName first = measure("a");
    accept();
    EXPECT_THAT(accept("test-host"), ElementsAre(first));
    EXPECT_THAT(findings.problems, ElementsAre(HasSubstr("measured last")));
    const CampaignName second = measure("b");
    EXPECT_THAT(accept("typo"), ElementsAre(first, second));
    EXPECT_THAT(findings.problems, ElementsAre(HasSubstr("no such host")));
    EXPECT_THAT(accept("test-host"), ElementsAre(second));

    measure("c");
    const CampaignName third = accept().back();
    EXPECT_THAT(accept("test-host"), ElementsAre(third));
    const CampaignName third_again{third.host, measure("c").campaign};
    EXPECT_THAT(accept(), ElementsAre(third_again));
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
}

TEST_F(EvidenceAccept, AQuickPassReplacesNoFullRunThatMeasured) {
    for (const Verdict verdict : {Verdict::unsupported, Verdict::pass, Verdict::fail}) {
        const CampaignName full = record("full", verdict);
        record("quick", Verdict::pass);
        EXPECT_THAT(accept(), ElementsAre(full));
    }
}

TEST_F(EvidenceAccept, QuickRunsCannotClearAFullResultInTwoSteps) {
    for (const Verdict verdict : {Verdict::unsupported, Verdict::fail}) {
        const CampaignName full = record("full", verdict);
        record("quick", verdict);
        record("quick", Verdict::pass);
        EXPECT_THAT(accept(), ElementsAre(full));
    }
}

TEST_F(EvidenceAccept, AFailureOutlastsEveryUndecidedRunAlsoOfANewerRevision) {
    const CampaignName failed = record("full", Verdict::fail);
    revision = 2;
    for (const Verdict verdict : {Verdict::error, Verdict::unsupported}) {
        const CampaignName latest = record("full", verdict);
        EXPECT_THAT(accept(), ElementsAre(failed, latest));
        for (const char* page : {"README.md", "results/EVIDENCE.md", "results/STATUS.md"}) {
            EXPECT_THAT(
                tree.read(page),
                HasSubstr("; last decided: **fail** (2026-11-29, ccccccc, revision 1)"))
                << page;
        }
        EXPECT_THAT(tree.read("README.md"), HasSubstr("; the failure: the reason"));
    }
    const CampaignName passed = record("full", Verdict::pass);
    EXPECT_THAT(accept(), ElementsAre(passed));
}

TEST_F(EvidenceAccept, ASkippedGateLeavesItsLastMeasuredResult) {
    const auto skip = [](GateRecord& result) {
        result.sample = "full";
        result.verdict = Verdict::unsupported;
        result.reason = "skipped: the disk is in use";
        result.control.reset();
        result.measurements = {{"written", "bytes", "counted", Scalar{0}}};
    };
    for (const Verdict verdict : {Verdict::unsupported, Verdict::pass, Verdict::fail}) {
        const CampaignName measured = record("full", verdict);
        accept();
        const std::string before = tree.read("results/EVIDENCE.md") + tree.read("README.md");
        tree.add(1000, skip, false);
        record("full", Verdict::denied);
        EXPECT_THAT(accept(), ElementsAre(measured));
        EXPECT_EQ(tree.read("results/EVIDENCE.md") + tree.read("README.md"), before);
    }
}

TEST_F(EvidenceAccept, NoEstimateReplacesAMeasuredFailure) {
    const CampaignName measured = snapshot_check(Verdict::fail);
    for (const Verdict verdict : {Verdict::pass, Verdict::fail, Verdict::pass}) {
        snapshot_check(verdict, {{"estimated", true}});
        EXPECT_THAT(accept(), Contains(measured));
        EXPECT_THAT(tree.read("results/EVIDENCE.md"), HasSubstr("**fail**"));
    }
    const CampaignName cleared = snapshot_check(Verdict::pass);
    EXPECT_THAT(accept(), ElementsAre(cleared));
}

TEST_F(EvidenceAccept, EachLayoutKeepsItsFailedSnapshotCheck) {
    const Parameter apart{"profile_snapshot_filesystem", std::string("another")};
    const CampaignName together = snapshot_check(Verdict::fail);
    const CampaignName other = snapshot_check(Verdict::fail, {apart});
    EXPECT_THAT(accept(), ElementsAre(together, other));
    EXPECT_THAT(tree.read("results/EVIDENCE.md"), HasSubstr("**fail**"));
    const CampaignName cleared = snapshot_check(Verdict::pass);
    EXPECT_THAT(accept(), ElementsAre(other, cleared));
}

TEST_F(EvidenceAccept, ASquashedHistoryKeepsWhatWasAcceptedAndAdmitsNoUnrelatedCommit) {
    const std::string list = to_json(std::vector{record("full", Verdict::pass)});
    record("full", Verdict::pass);
    tree.write("results/accepted.json", list);
    history.relation = Ancestry::stranger;
    EXPECT_EQ(accept().size(), 2U);
    EXPECT_THAT(findings.problems, IsEmpty());
    EXPECT_EQ(tree.read("results/accepted.json"), list);
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
    EXPECT_THAT(tree.check(history).notes, Contains(HasSubstr("is not an ancestor")));
}

TEST_F(EvidenceAccept, FuzzTargetsShareARowUnlessTheyFailed) {
    record("full", Verdict::pass, "nightly_fuzz_first");
    record("full", Verdict::pass, "nightly_fuzz_second");
    record("full", Verdict::fail, "nightly_fuzz_third");
    accept();
    EXPECT_THAT(
        tree.read("results/EVIDENCE.md"),
        AllOf(
            HasSubstr("no failure in 2 fuzz targets"), Not(HasSubstr("fuzz_first")),
            HasSubstr("fuzz_third-fail) | **fail**")));
}

TEST_F(EvidenceAccept, AHostWithOnlyBenchmarksHasNoVerdictButShowsItsFailures) {
    const auto benchmark = [&](Verdict verdict) {
        const auto edit = [&](GateRecord& result) {
            result.kind = RecordKind::benchmark;
            result.control.reset();
            result.verdict = verdict;
            if (verdict != Verdict::pass) result.reason = "too slow";
        };
        tree.add(1000, edit, false);
        tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
        accept();
        EXPECT_THAT(findings.problems, IsEmpty());
        for (const char* page :
             {"README.md", "results/EVIDENCE.md", "results/hosts/test-host/README.md"})
            EXPECT_THAT(tree.read(page), Not(HasSubstr("undecided"))) << page;
    };
    benchmark(Verdict::pass);
    EXPECT_THAT(tree.read("README.md"), Not(HasSubstr("all pass")));
    benchmark(Verdict::fail);
    EXPECT_THAT(tree.read("README.md"), HasSubstr("all pass but `good`"));
    record("full", Verdict::pass, "other");
    accept();
    EXPECT_THAT(tree.read("README.md"), HasSubstr("undecided"));
}

TEST_F(EvidenceAccept, TheTallyCountsOnlyGatesAndHidesNoFailure) {
    const auto add = [&](const char* id, RecordKind kind, Verdict verdict) {
        const auto edit = [&](GateRecord& result) {
            result.id = id;
            result.kind = kind;
            if (kind == RecordKind::benchmark) result.control.reset();
            result.verdict = verdict;
            if (verdict != Verdict::pass) result.reason = "a reason";
        };
        tree.add(1000, edit, false);
    };
    add("good", RecordKind::gate, Verdict::pass);
    add("bad", RecordKind::gate, Verdict::fail);
    add("fast", RecordKind::benchmark, Verdict::pass);
    add("slow", RecordKind::benchmark, Verdict::fail);
    add("wrong", RecordKind::benchmark, Verdict::fail);
    tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
    tree.write("results/headlines.json", R"({"schema": "promtact.headlines/1", "count_gates": true,
        "headlines": [{"result": "slow", "label": "Slow", "neutral": true}]})");
    accept();

    EXPECT_THAT(findings.problems, IsEmpty());
    EXPECT_THAT(
        tree.read("README.md"),
        AllOf(
            HasSubstr("passes 1 of 2 gates."), HasSubstr("`bad` (**fail**)"),
            HasSubstr("`wrong` (**fail**)"), Not(HasSubstr("`slow`")),
            HasSubstr("a speed target in 1 benchmark there."), HasSubstr("NOT qualified")));
}

TEST_F(EvidenceAccept, AnInconclusiveRunEndsTheClaimOfAnEarlierPass) {
    headline("all {rate} survived");
    const CampaignName passed = record("full", Verdict::pass);
    const CampaignName inconclusive = record("full", Verdict::unsupported);
    record("full", Verdict::denied);
    record("quick", Verdict::pass);
    EXPECT_THAT(accept(), ElementsAre(passed, inconclusive));
    EXPECT_THAT(tree.read("README.md"), HasSubstr("all pass but `good` (inconclusive)."));
    for (const char* page : {"README.md", "results/EVIDENCE.md", "results/STATUS.md"}) {
        EXPECT_THAT(
            tree.read(page), AllOf(
                                 HasSubstr("| inconclusive; last decided: pass (2026-11-29"),
                                 Not(HasSubstr("unsupported")), Not(HasSubstr("survived"))))
            << page;
    }
    EXPECT_THAT(tree.check(history).problems, IsEmpty());
}

TEST_F(EvidenceAccept, TheOverviewShowsTheSummaryOrTheChosenTextNotTheFirstHistogram) {
    record("full", Verdict::pass);
    accept();
    EXPECT_THAT(tree.read("results/EVIDENCE.md"), HasSubstr("#good-pass) | pass | 500 of 500 |"));
    headline("{rate} on {cpus} cores");
    accept();
    EXPECT_THAT(tree.read("results/EVIDENCE.md"), HasSubstr("#good-pass) | pass | 5 on 2 cores |"));
}

TEST_F(EvidenceAccept, AQuickFailureReplacesTheClaimOfAFullPass) {
    headline("all {rate} survived");
    record("full", Verdict::pass);
    accept();
    EXPECT_THAT(tree.read("README.md"), HasSubstr("| Good | all 5 survived | [2026-11-29, ccc"));
    record("quick", Verdict::fail);
    accept();
    EXPECT_THAT(
        tree.read("README.md"),
        AllOf(HasSubstr("| Good | **fail**: the reason"), Not(HasSubstr("survived"))));
}

TEST_F(EvidenceAccept, LeavesACampaignFromADirtyTreeAlone) {
    const CampaignName clean = record("full", Verdict::pass);
    dirty = true;
    const CampaignName uncommitted = record("full", Verdict::pass);
    EXPECT_THAT(accept(), ElementsAre(clean, uncommitted));
    EXPECT_EQ(tree.read("results/accepted.json"), to_json(std::vector{clean}));
    EXPECT_THAT(findings.notes, Contains(HasSubstr("cannot be accepted")));
}

TEST_F(EvidenceAccept, RemovesNothingWhenAChecksumIsWrong) {
    record("full", Verdict::pass);
    record("full", Verdict::pass);
    const CampaignName forged = record("full", Verdict::pass);
    tree.replace(fakes::place_of(forged) / "good.json", "\"value\": 5", "\"value\": 6");
    EXPECT_EQ(accept().size(), 3U);
    EXPECT_THAT(findings.problems, Contains(HasSubstr("checksum differs")));
}

TEST_F(EvidenceAccept, TheReadmeShowsFiveResultsAndNamesEveryFailure) {
    for (int n = 1; n <= 9; ++n)
        record("full", n == 9 ? Verdict::fail : Verdict::pass, "gate" + std::to_string(n));
    accept();
    EXPECT_THAT(
        tree.read("README.md"),
        AllOf(HasSubstr("gate5.json"), Not(HasSubstr("gate6.json")), HasSubstr("`gate9` (**fail")));
}

TEST_F(EvidenceAccept, OnlyHeadlineResultsHavePictures) {
    record("full", Verdict::pass);
    record("full", Verdict::pass, "other");
    accept();
    EXPECT_NE(tree.read("results/hosts/test-host/figures/other.latency.svg"), "");
    tree.write("results/hosts/test-host/figures/mine.svg", "<svg/>");
    headline("{latency}");
    accept();
    EXPECT_EQ(tree.read("results/hosts/test-host/figures/mine.svg"), "<svg/>");
    EXPECT_NE(tree.read("results/hosts/test-host/figures/good.latency.svg"), "");
    EXPECT_EQ(tree.read("results/hosts/test-host/figures/other.latency.svg"), "");
    EXPECT_THAT(
        tree.read("results/hosts/test-host/README.md"),
        AllOf(HasSubstr("### other: pass"), Not(HasSubstr("figures/other"))));
}

TEST_F(EvidenceAccept, TheHostPageShowsOnlyTheMeasurementsThatAHeadlineNames) {
    record("full", Verdict::pass);
    headline("{rate}");
    accept();
    EXPECT_THAT(
        tree.read("results/hosts/test-host/README.md"),
        AllOf(HasSubstr("| rate |"), Not(HasSubstr("latency"))));
    EXPECT_EQ(tree.read("results/hosts/test-host/figures/good.latency.svg"), "");
}

TEST_F(EvidenceAccept, OnlyANeutralHeadlineStandsBesideAFailure) {
    record("full", Verdict::fail);
    headline("all is well");
    accept();
    EXPECT_THAT(tree.read("README.md"), HasSubstr("| **fail**: the reason |"));
    tree.write("results/headlines.json", R"({"schema": "promtact.headlines/1", "headlines": [
        {"result": "good", "label": "Good", "text": "so fast", "neutral": true}]})");
    accept();
    EXPECT_THAT(tree.read("README.md"), HasSubstr("| **below target**: so fast |"));
}

TEST_F(EvidenceAccept, ABenchmarksRatiosAreRounded) {
    const auto add_ratios = [](GateRecord& result) {
        result.measurements.push_back({"a", "ppm", "measured", Scalar{949'700}});
        result.measurements.push_back({"b", "times", "measured", Ratio{6471, 1000}});
        result.measurements.push_back({"c", "times", "measured", Ratio{117, 1000}});
    };
    tree.add(1000, add_ratios, false);
    tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
    tree.write("results/headlines.json", R"({"schema": "promtact.headlines/1", "headlines": [
        {"result": "good", "label": "Good", "text": "{a}; {b}; {c}.", "neutral": true}]})");
    accept();
    EXPECT_THAT(tree.read("README.md"), HasSubstr("| 95 %; 6.5; 0.12."));
}

TEST_F(EvidenceAccept, AHeadlineCanGiveTheWorstRowAndCountTheMissedTargets) {
    const auto add_rows = [](GateRecord& result) {
        const auto row = [&](const std::string& name, std::uint64_t ratio, std::uint64_t target) {
            result.measurements.push_back({name + "_ratio", "ppm", "measured", Scalar{ratio}});
            result.measurements.push_back({name + "_ratio_min", "ppm", "given", Scalar{target}});
        };
        row("loop_1", 900'000, 950'000);
        row("loop_8", 800'000, 800'000);
        row("loop_without_target", 100'000, 0);
        row("blocking_1", 500'000, 950'000);
        row("blocking_8", 940'000, 950'000);
        result.measurements.push_back({"blocking_1_ratio_high", "ppm", "end", Scalar{600'000}});
        result.measurements.push_back({"blocking_8_ratio_high", "ppm", "end", Scalar{960'000}});
    };
    tree.add(1000, add_rows, false);
    tree.write("results/accepted.json", to_json(std::vector<CampaignName>{}));
    headline("{worst:loop}; {missed:loop}; {missed:}; {lowest:}.");
    accept();
    EXPECT_THAT(tree.read("README.md"), HasSubstr("80.00 % (loop\\_8); 1 of 2; 2 of 4; 50.00 %."));
    headline("{worst:callback}");
    EXPECT_THAT(tree.check(history).problems, Contains(HasSubstr("no measurement worst:callback")));
}

TEST_F(EvidenceAccept, AHeadlineMustNameARecordedMeasurement) {
    record("full", Verdict::pass);
    accept();
    headline("{speed}");
    EXPECT_THAT(tree.check(history).problems, Contains(HasSubstr("good has no measurement speed")));
    headline("{rate");
    EXPECT_THAT(tree.check(history).problems, Contains(HasSubstr("unclosed {rate")));
}

TEST_F(EvidenceAccept, KeepsASlowDisksResultUntilARunAsLongPasses) {
    const auto measure = [&](std::uint64_t seconds, std::uint64_t latency_ms) {
        const auto edit = [&](GateRecord& result) {
            const RunRecord run = result.run;
            result = host_results::disk_with(latency_ms * host_results::ms);
            result.measurements[1].value = Scalar{seconds * 1'000'000'000};
            result.run = run;
            result.run.command.push_back(std::to_string(seconds));
        };
        return tree.add(1000, edit, false);
    };
    const CampaignName slow = measure(600, 20);
    const CampaignName brief = measure(15, 1);
    EXPECT_THAT(accept(), ElementsAre(slow, brief));
    EXPECT_THAT(tree.read("README.md"), testing::ContainsRegex("NOT qualified.*p99 20.0 ms"));
    const CampaignName fast = measure(600, 1);
    EXPECT_THAT(accept(), ElementsAre(fast));
}

} // namespace evidence_accept_test
} // namespace promtact::gates
