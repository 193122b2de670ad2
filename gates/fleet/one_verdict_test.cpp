// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A run, the probe and the server, the fleet summary and the evidence agree on the same results.
#include <fstream>

#include <gmock/gmock.h>

#include <promtact/base/clock.hpp>
#include <promtact/fleet/fleet.hpp>
#include <promtact/gates/accepted.hpp>
#include <promtact/gates/evidence.hpp>
#include <promtact/gates/standing.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "test_paths.hpp"
#include "testing/host_results_internal.hpp"

namespace promtact::gates {
namespace one_verdict_test {

namespace fs = std::filesystem;
using host_results::damaged_disk;
using host_results::disk_with;
using host_results::ended;
using host_results::ms;
using host_results::network_with;
using host_results::snapshots;
using host_results::with_row;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class OneVerdict : public ::testing::Test {
  protected:
    void SetUp() override {
        const StorageStack stack = inspect_storage(root_.path());
        if (!(stack.not_durable + stack.lost_below).empty())
            GTEST_SKIP() << "needs a durable build directory";
    }

    // What the runner does with its results. An old release stores no summary, and what it is given
    // as its verdict.
    void run(std::vector<GateRecord> records, const std::optional<HostVerdict>& old = {}) {
        auto writer = CampaignWriter::open(hosts_[0], facts_.name);
        ASSERT_TRUE(writer && writer->write_host(facts_));
        for (GateRecord& record : records) {
            if (!place_.machine.empty()) set_origin(record, {place_.machine, place_.filesystem});
            record.parameters.push_back(
                {std::string(duration_parameter),
                 static_cast<std::uint64_t>(settings_.duration.count())});
            record.run.started_at = format_utc(time_);
            ASSERT_TRUE(writer->add(record));
        }
        const RunOutcome outcome{
            .records = records,
            .facts = facts_,
            .profile = profile_,
            .place = place_,
            .settings = settings_};
        if (old) {
            ASSERT_TRUE(writer->add_verdict(*old));
        } else {
            std::vector<PastRun> runs = local_runs(hosts_, place_);
            const auto judged = conclude_run(outcome, runs, time_, *writer);
            ASSERT_TRUE(judged);
            reported_ = *judged;
        }
        ASSERT_TRUE(writer->add_report("<p>"));
        newest_ = *writer->finish(time_++, "unknown");
    }
    void run_disk(std::uint64_t ns = ms, std::vector<GateRecord> more = {}) {
        more.insert(more.end(), {ended("direct_wal"), disk_with(ns)});
        run(std::move(more));
    }

    Qualification served(const Profile& profile = {}) const {
        return qualify_storage_for(profile, root_ / "data", hosts_);
    }
    Fleet summary() const {
        auto hosts = find_hosts(hosts_, {});
        read_hosts(*hosts, {.now_s = unix_seconds_now()});
        return compare_hosts(std::move(*hosts));
    }

    void expect_stored(Fitness answer, const std::string& reason = "") const {
        SCOPED_TRACE(served().reason);
        EXPECT_EQ(served().qualified, answer == Fitness::yes);
        EXPECT_EQ(served().undecided, answer == Fitness::unknown);
        EXPECT_EQ(summary().overall().answer, answer);
        for (const std::string& text : {served().reason, fleet_text(summary())})
            EXPECT_THAT(text, HasSubstr(reason));
        Evidence evidence;
        for (const CampaignName& name : list_campaigns(hosts_[0])) {
            Campaign campaign = *load_campaign(hosts_[0] / name.host / name.campaign);
            evidence.campaigns.push_back({std::move(campaign)});
        }
        const auto says = HasSubstr(
            answer == Fitness::yes  ? "is qualified"
            : answer == Fitness::no ? "is **NOT qualified"
                                    : "is **undecided");
        const std::string markers = std::string(figures_begin) + "\n" + std::string(figures_end);
        EXPECT_THAT(*render_readme(evidence, markers), says);
        EXPECT_THAT(render_evidence(evidence, {}).at(0).text, says);
    }
    void expect_everywhere(Fitness answer, const std::string& reason = "") const {
        EXPECT_EQ(reported_.overall().answer, answer) << reported_.headline();
        EXPECT_THAT(reported_.headline(), HasSubstr(reason));
        expect_stored(answer, reason);
    }

    test_support::TemporaryDirectory root_{test_build_path("")};
    std::vector<fs::path> hosts_{root_ / "hosts"};
    HostFacts facts_ = collect_host_facts("db1.example.com", root_.path());
    Place place_ = local_place(root_.path());
    Profile profile_{};
    RunSettings settings_{
        .duration = seconds{15}, .command = "gates", .path_command = "gates --peer"};
    std::int64_t time_ = unix_seconds_now();
    HostVerdict reported_{};
    fs::path newest_{};
};

TEST_F(OneVerdict, ALighterPassLeavesAFailureAndNamesItsCommand) {
    const RunSettings quick = settings_;
    const RunSettings heavy{.duration = seconds{600}, .command = "gates --duration 10m"};
    settings_ = heavy;
    run_disk(20 * ms);
    expect_everywhere(Fitness::no, "p99 20.0 ms");
    settings_ = quick;
    run_disk(30 * ms);
    run({ended("durable_write_file", Verdict::error)});
    run_disk();
    expect_everywhere(Fitness::no, "repeat gates --duration 10m");
    EXPECT_EQ(reported_.checks.front().result, CheckResult::fail);
    settings_ = heavy;
    run_disk();
    expect_everywhere(Fitness::yes);
}

TEST_F(OneVerdict, TheCounterOrdersRunsWhateverTheClockSays) {
    time_ += 100'000'000;
    run_disk();
    time_ -= 200'000'000;
    run_disk(20 * ms);
    expect_everywhere(Fitness::no);
    time_ -= 100'000'000;
    run_disk();
    expect_everywhere(Fitness::yes);
}

TEST_F(OneVerdict, AnUndecidedRunIsReportedButTakesNoPassAway) {
    run_disk();
    run({ended("direct_wal"), host_results::disturbed_disk()});
    EXPECT_THAT(reported_.headline(), ::testing::ContainsRegex("undecided.*still counts.*idle"));
    expect_stored(Fitness::yes);
    run({ended("uring_probe")});
    expect_everywhere(Fitness::yes);
    run({network_with({{"mistyped", Verdict::error}})});
    EXPECT_EQ(reported_.overall().answer, Fitness::unknown);
    EXPECT_TRUE(served().qualified);
    EXPECT_THAT(served().reason, HasSubstr("warning: Path to mistyped: no answer"));
}

TEST_F(OneVerdict, ARunThatReachedNoPeerLeavesItsPathsOpenUntilTheNextOne) {
    run_disk();
    settings_.peers = {"db2:7420"};
    run({ended("peer_network", Verdict::error)});
    EXPECT_TRUE(served().qualified);
    EXPECT_THAT(served().reason, HasSubstr("warning: Path to db2: no answer"));
    EXPECT_EQ(summary().overall().answer, Fitness::unknown);
    run({network_with({{"db2"}})});
    expect_everywhere(Fitness::yes);
    run({ended("peer_network", Verdict::error)});
    expect_stored(Fitness::yes);
}

TEST_F(OneVerdict, APassWithoutTheSnapshotCheckNamesNoSafeSize) {
    run_disk();
    const Qualification larger = served({.snapshot_bytes = 1 << 30});
    EXPECT_TRUE(larger.undecided);
    EXPECT_THAT(larger.reason, ::testing::Not(HasSubstr("for snapshots of up to")));
}

TEST_F(OneVerdict, ANewSetupMakesAPassOutOfDateButANewDeviceNameDoesNot) {
    const Place now = place_;
    for (std::string Place::*field :
         {&Place::kernel, &Place::setup, &Place::below, &Place::device}) {
        fs::remove_all(hosts_[0]);
        place_ = now;
        place_.*field = "another";
        run_disk();
        EXPECT_EQ(served().qualified, field == &Place::device) << served().reason;
        EXPECT_EQ(served().reason.ends_with("; repeat gates"), field != &Place::device);
    }
}

TEST_F(OneVerdict, AnotherProfilesFailureCountsOnlyIfItLostData) {
    run_disk();
    profile_.name = "tikv";
    run({with_row("host_health", "open_files", CheckResult::fail)});
    EXPECT_EQ(reported_.overall().answer, Fitness::no);
    expect_stored(Fitness::yes);
    std::vector<std::string> others;
    static_cast<void>(present_verdict({}, root_.path(), hosts_, &others));
    EXPECT_THAT(others, ElementsAre(HasSubstr("NOT qualified for tikv")));
    run({ended("direct_wal"), damaged_disk(400)});
    expect_stored(Fitness::no, "reads back differently");
}

TEST_F(OneVerdict, AFullClassThatReadsFewerBlocksBackReplacesNoDamage) {
    settings_.gate_class = GateClass::full;
    run({ended("direct_wal"), damaged_disk(10'000)});
    for (const std::uint64_t blocks : {400U, 10'000U}) {
        GateRecord writes = disk_with(ms);
        writes.parameters.push_back({"operations", blocks});
        run({ended("direct_wal"), writes});
        expect_everywhere(blocks == 400 ? Fitness::no : Fitness::yes);
    }
}

TEST_F(OneVerdict, ASafeSizeQualifiesOnlyForThatSize) {
    run_disk(ms, {with_row("host_health", "host_pause", CheckResult::fail)});
    run_disk(
        ms, {with_row("host_health", "host_pause", CheckResult::pass),
             snapshots(CheckResult::unknown, 85 << 20)});
    expect_everywhere(Fitness::unknown, "qualified for snapshots of up to 85 MiB");
    EXPECT_THAT(served().reason, HasSubstr("give --snapshot-size 85MiB"));
    EXPECT_TRUE(served({.snapshot_bytes = 85 << 20}).qualified);
    EXPECT_FALSE(served({.snapshot_bytes = 86 << 20}).qualified);
    run_disk(ms, {snapshots(CheckResult::fail)});
    run_disk(ms, {snapshots(CheckResult::pass, 256 << 20)});
    expect_everywhere(Fitness::no, "--bulk-io force");
}

TEST_F(OneVerdict, AWaiverReplacesAFailureAndShowsEverywhere) {
    const GateRecord limited = with_row("host_health", "open_files", CheckResult::fail);
    run_disk(ms, {limited});
    settings_.waived = {"open_files"};
    run_disk(ms, {limited});
    expect_everywhere(Fitness::yes, "waived: open_files");
    EXPECT_THAT(fleet_json(summary()), HasSubstr(R"("waived": ["open_files"])"));
    HostVerdict probed = present_verdict({}, root_.path(), hosts_);
    probed.add_reading({.id = "open_files", .result = CheckResult::fail});
    EXPECT_EQ(probed.overall().answer, Fitness::yes);
    probed.add_reading({.id = "free_space", .result = CheckResult::fail});
    EXPECT_EQ(probed.overall().answer, Fitness::no);
}

TEST_F(OneVerdict, PathsAndThePlugPullTestKeepVerdictsOfTheirOwn) {
    run_disk();
    settings_.gate_class = GateClass::full;
    run({network_with({{"x:7420", Verdict::fail}, {"y"}})});
    settings_.gate_class = GateClass::quick;
    run_disk();
    expect_everywhere(Fitness::no, "it is broken");
    run({network_with({{"x"}})});
    expect_everywhere(Fitness::no, "repeat gates --peer");
    EXPECT_EQ(reported_.disk.answer, Fitness::yes);
    settings_.gate_class = GateClass::full;
    run({network_with({{"x"}})});
    expect_everywhere(Fitness::yes);
    run({ended("plug_pull", Verdict::fail)});
    run({ended("plug_pull", Verdict::vacuous)});
    run_disk();
    expect_everywhere(Fitness::no, "plug-pull test");
    run({ended("plug_pull")});
    expect_everywhere(Fitness::yes);
    EXPECT_THAT(served().reason, ::testing::Not(HasSubstr("power-loss safety is untested")));
}

TEST_F(OneVerdict, AMovedReportIsNoDamageAndNoOlderPassHidesDamage) {
    run_disk();
    fs::remove(newest_ / "report.html");
    std::ofstream(newest_ / "notes.txt") << "mine";
    expect_everywhere(Fitness::yes);
    for (const char* file : {"direct_wal.json", "summary/run.json", "SHA256SUMS"}) {
        run_disk();
        std::ofstream(newest_ / file) << "{";
        EXPECT_TRUE(served().undecided) << file;
        EXPECT_THAT(served().reason, HasSubstr(file));
        EXPECT_EQ(summary().hosts.at(0).status, HostStatus::damaged);
        run_disk();
        EXPECT_TRUE(served().qualified) << file;
    }
}

TEST_F(OneVerdict, OneMachineUnderTwoNamesIsNotTwoQualifiedHosts) {
    run_disk();
    fs::copy(hosts_[0] / facts_.name, hosts_[0] / "clone", fs::copy_options::recursive);
    EXPECT_EQ(summary().count(HostStatus::undecided), 2U);
    EXPECT_THAT(fleet_text(summary()), HasSubstr("same machine as those of clone"));
    facts_.name = "clone";
    place_.machine = "its own";
    run_disk();
    EXPECT_EQ(summary().count(HostStatus::qualified), 2U);
}

TEST_F(OneVerdict, RunsWithEqualSummariesAreKeptOnce) {
    for (int night = 0; night < 5; ++night)
        run_disk(night == 2 ? 20 * ms : ms);
    const std::vector<PastRun> runs = local_runs(hosts_, place_);
    ASSERT_EQ(runs.size(), 2U);
    EXPECT_EQ(runs.back().campaign, newest_);
}

TEST_F(OneVerdict, AnOldReleasesMergedPassStillCountsButHidesNoDamagedData) {
    const HostVerdict passed = host_verdict({.records = {ended("direct_wal"), disk_with(ms)}});
    const HostVerdict failed = host_verdict({.records = {ended("direct_wal"), disk_with(20 * ms)}});
    run({ended("direct_wal"), disk_with(20 * ms)}, failed);
    run({ended("uring_probe")}, failed);
    expect_stored(Fitness::no, "p99 20.0 ms");
    run({disk_with(ms)}, passed);
    expect_stored(Fitness::yes);
    settings_.duration = seconds{60};
    run({damaged_disk(400)}, failed);
    settings_.duration = seconds{10};
    run({disk_with(ms)}, passed);
    expect_stored(Fitness::no, "reads back differently");
}

TEST_F(OneVerdict, AResultWithoutAMachineCountsOnlyIfItCanBeNoOthers) {
    place_ = {};
    run({ended("direct_wal"), disk_with(ms)}, HostVerdict{});
    EXPECT_TRUE(served().qualified) << served().reason;
    const std::vector<CampaignName> published = list_campaigns(hosts_[0]);
    std::ofstream(root_ / "accepted.json") << to_json(published);
    EXPECT_FALSE(served().qualified);
    fs::remove(root_ / "accepted.json");
    facts_.name = "db2";
    run({ended("uring_probe")}, HostVerdict{});
    EXPECT_FALSE(served().qualified);
}

TEST_F(OneVerdict, AnOldPassShowsItsAge) {
    time_ -= std::int64_t{40} * 24 * 60 * 60;
    run_disk();
    expect_stored(Fitness::yes, "Age of the results: 40 days");
}

} // namespace one_verdict_test
} // namespace promtact::gates
