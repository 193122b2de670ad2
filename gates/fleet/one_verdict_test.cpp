// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A run, the probe and the server, the fleet summary and the evidence agree on the same results.
#include <fstream>
#include <map>

#include <gmock/gmock.h>

#include <promtact/base/clock.hpp>
#include <promtact/gates/accepted.hpp>
#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/evidence.hpp>
#include <promtact/gates/fleet.hpp>
#include <promtact/gates/standing.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "test_paths.hpp"
#include "testing/host_results_internal.hpp"

namespace promtact::gates {
namespace one_verdict_test {

namespace fs = std::filesystem;
using host_results::disk_with;
using host_results::ended;
using host_results::ms;
using host_results::network_with;
using ::testing::HasSubstr;

GateRecord lasting(std::uint64_t seconds, std::uint64_t latency_ns) {
    GateRecord record = disk_with(latency_ns);
    record.measurements[1].value = Scalar{seconds * 1000 * ms};
    return record;
}

GateRecord with_row(std::string_view gate, CheckResult result, std::uint64_t duration_ns = 1) {
    GateReport report{.parameters = {{std::string(duration_parameter), duration_ns}}};
    const Check row{"pause", "Pause", "2 s", "1 s", result, "move it"};
    add_check(report, row);
    EXPECT_THAT(recorded_checks(report.parameters), ::testing::ElementsAre(row));
    GateRecord record = ended(gate, result == CheckResult::fail ? Verdict::fail : Verdict::pass);
    record.parameters = report.parameters;
    return record;
}

class OneVerdict : public ::testing::Test {
  protected:
    void SetUp() override {
        const StorageStack stack = inspect_storage(root_.path());
        if (!(stack.not_durable + stack.lost_below).empty())
            GTEST_SKIP() << "needs a durable build directory";
        const QualificationQuestion running = qualification_question("", 1, {});
        facts_.kernel = {.release = running.kernel, .version = running.kernel_version};
        facts_.storage = collect_storage_facts(root_.path());
    }

    // What the runner does with its results.
    void run(std::vector<GateRecord> records) {
        auto writer = CampaignWriter::open(hosts_[0], facts_.name);
        ASSERT_TRUE(writer && writer->write_host(facts_));
        for (GateRecord& record : records) {
            if (!origin_.machine.empty()) set_origin(record, origin_);
            record.run.started_at = format_utc(time_);
            ASSERT_TRUE(writer->add(record));
        }
        reported_ = host_verdict(
            {.records = records,
             .facts = facts_,
             .directory = root_.path(),
             .earlier = local_results(
                 {facts_.kernel, facts_.storage, origin_, disk_fingerprint(facts_.storage)},
                 facts_.name, hosts_)});
        ASSERT_TRUE(writer->add_verdict(reported_));
        ASSERT_TRUE(writer->add_report("<p>"));
        newest_ = *writer->finish(time_++, "unknown");
    }
    void run_disk(std::uint64_t ns = ms) { run({ended("direct_wal"), disk_with(ns)}); }

    Qualification served() const { return qualify_storage(root_ / "data", hosts_); }
    Fleet summary() const {
        auto hosts = find_hosts(hosts_, {});
        read_hosts(*hosts, {.now_s = unix_seconds_now()});
        return compare_hosts(std::move(*hosts));
    }

    void expect_everywhere(Fitness answer, const std::string& reason = "") const {
        SCOPED_TRACE(reported_.headline());
        EXPECT_EQ(reported_.overall().answer, answer);
        EXPECT_EQ(served().qualified, answer == Fitness::yes);
        EXPECT_EQ(served().undecided, answer == Fitness::unknown);
        EXPECT_EQ(summary().overall().answer, answer);
        for (const std::string& text :
             {reported_.headline(), served().reason, fleet_text(summary())})
            EXPECT_THAT(text, HasSubstr(reason));
        Evidence evidence;
        for (const CampaignName& name : list_campaigns(hosts_[0])) {
            Campaign campaign = *load_campaign(hosts_[0] / name.host / name.campaign);
            std::vector<Freshness> freshness(campaign.records.size());
            evidence.campaigns.push_back({std::move(campaign), std::move(freshness)});
        }
        const auto says = HasSubstr(
            answer == Fitness::yes  ? "is qualified"
            : answer == Fitness::no ? "is **NOT qualified"
                                    : "is **undecided");
        const std::string markers = std::string(figures_begin) + "\n" + std::string(figures_end);
        EXPECT_THAT(*render_readme(evidence, markers), says);
        const std::vector<Document> pages = render_evidence(evidence, {});
        EXPECT_THAT(pages.at(0).text, says);
        EXPECT_THAT(pages.at(2).text, says);
        EXPECT_THAT(pages.at(2).text, HasSubstr(newest_.filename().string() + "/report.html)"));
    }

    test_support::TemporaryDirectory root_{test_build_path("")};
    std::vector<fs::path> hosts_{root_ / "hosts"};
    HostFacts facts_{.name = "db1"};
    Origin origin_ = local_origin(root_.path());
    std::int64_t time_ = unix_seconds_now();
    HostVerdict reported_{};
    fs::path newest_{};
};

TEST_F(OneVerdict, OnlyARunAsLongClearsAFailure) {
    run({ended("direct_wal"), lasting(600, 20 * ms)});
    expect_everywhere(Fitness::no, "p99 20.0 ms");
    run({lasting(10, 30 * ms)});
    run({ended("durable_write_file", Verdict::error)});
    run({lasting(15, ms)});
    expect_everywhere(Fitness::no, "no later run measured enough");
    for (const std::string& advice : {reported_.checks.front().remedy, served().reason}) {
        EXPECT_THAT(advice, HasSubstr("--duration 10m --directory /"));
    }
    run({lasting(600, ms)});
    run({lasting(10, ms)});
    expect_everywhere(Fitness::yes);
}

TEST_F(OneVerdict, ANewSetupVoidsAPassButClearsNoFailure) {
    const HostFacts now = facts_;
    std::map<std::string, HostFacts> before;
    const auto changed = [&](const char* what) -> HostFacts& { return before[what] = now; };
    changed("kernel release").kernel.release = "5.10.0";
    changed("kernel build").kernel.version = "#0";
    changed("size").storage.size_bytes = 4096;
    changed("write cache").storage.write_cache = "other";
    changed("filesystem type").storage.filesystem = "other";
    for (const auto& [what, then] : before) {
        SCOPED_TRACE(what);
        fs::remove_all(hosts_[0]);
        facts_ = then;
        run({ended("direct_wal"), lasting(600, 20 * ms)});
        facts_ = now;
        run_disk();
        expect_everywhere(Fitness::no, "no later run measured enough");
        run({lasting(600, ms)});
        expect_everywhere(Fitness::yes);

        fs::remove_all(hosts_[0]);
        facts_ = then;
        run({ended("direct_wal"), lasting(600, 20 * ms)});
        run({lasting(600, ms)});
        EXPECT_FALSE(served().qualified) << "the pass is void";
        facts_ = now;
        run_disk();
        expect_everywhere(Fitness::yes);
    }
}

TEST_F(OneVerdict, ANewDeviceNameChangesNoVerdict) {
    const std::string name = facts_.storage.device;
    for (const Verdict pull : {Verdict::pass, Verdict::fail}) {
        fs::remove_all(hosts_[0]);
        facts_.storage.device = "md0";
        run(
            {ended("direct_wal"), disk_with(ms), with_row("disk_at_work", CheckResult::pass),
             ended("plug_pull", pull)});
        const HostVerdict before = reported_;
        facts_.storage.device = name;
        run({ended("uring_probe")});
        expect_everywhere(pull == Verdict::pass ? Fitness::yes : Fitness::no);
        EXPECT_EQ(reported_.not_run_text(), before.not_run_text());
        EXPECT_TRUE(
            qualify(qualification_question("direct_wal", 2, root_.path()), hosts_).qualified);
        run({ended("direct_wal")});
        expect_everywhere(before.overall().answer);
    }
}

TEST_F(OneVerdict, ANewDeviceNameNeitherHidesDamageNorMakesItPermanent) {
    const std::string name = std::exchange(facts_.storage.device, "md0");
    run_disk();
    run_disk();
    std::ofstream(newest_ / "durable_write_file.json") << "{";
    EXPECT_THAT(served().reason, HasSubstr("checksum differs"));
    EXPECT_EQ(summary().count(HostStatus::damaged), 1U);
    facts_.storage.device = name;
    run_disk();
    EXPECT_TRUE(served().qualified);
    EXPECT_EQ(summary().overall().answer, Fitness::yes);
}

TEST_F(OneVerdict, AQuickPassUnderANewKernelOrRevisionClearsNoFullFailure) {
    const HostFacts now = facts_;
    for (const bool old_kernel : {true, false}) {
        fs::remove_all(hosts_[0]);
        GateRecord full = ended("direct_wal", Verdict::fail);
        full.sample = "full";
        if (old_kernel) facts_.kernel.release = "5.10.0";
        if (!old_kernel) full.revision = 1;
        run({full});
        facts_ = now;
        run_disk();
        expect_everywhere(Fitness::no, "direct_wal ended in fail");
    }
}

TEST_F(OneVerdict, ANewFilesystemClearsNoFailureOfItsDisk) {
    if (!facts_.storage.size_bytes) GTEST_SKIP() << "needs a block device";
    const Origin ours = origin_;
    for (const char* gate : {"disk_at_work", "host_health"}) {
        fs::remove_all(hosts_[0]);
        origin_.filesystem = "before mkfs";
        run({with_row(gate, CheckResult::fail)});
        origin_ = ours;
        run_disk();
        expect_everywhere(Fitness::no, std::string(gate) + " failed");
        run({with_row(gate, CheckResult::pass)});
        EXPECT_TRUE(served().qualified);
        origin_.filesystem = "another partition";
        run({with_row(gate, CheckResult::fail)});
        EXPECT_TRUE(served().qualified);
    }
}

TEST_F(OneVerdict, AFailureFollowsAGrownDiskButNotAReplacedOne) {
    if (disk_fingerprint(facts_.storage).empty()) GTEST_SKIP() << "needs a serial number";
    const HostFacts now = facts_;
    const Origin ours = origin_;
    for (const char* gate : {"plug_pull", "disk_at_work"}) {
        for (const bool grown : {true, false}) {
            fs::remove_all(hosts_[0]);
            if (grown) facts_.storage.size_bytes = 4096;
            origin_.filesystem = "with the former disk fingerprint";
            GateRecord failure = ended(gate, Verdict::fail);
            failure.parameters.push_back(
                {std::string(disk_fingerprint_parameter),
                 grown ? disk_fingerprint(facts_.storage) : "its twin"});
            run({failure});
            facts_ = now;
            origin_ = ours;
            run_disk();
            EXPECT_EQ(served().qualified, !grown) << gate << ": " << served().reason;
        }
    }
}

TEST_F(OneVerdict, ASkippedGateOrRowClearsNoFailure) {
    run_disk();
    for (const char* gate : {"disk_at_work", "host_health"}) {
        run({ended(gate, Verdict::unsupported)});
        expect_everywhere(Fitness::yes, "not run: ");
        run({with_row(gate, CheckResult::unknown)});
        expect_everywhere(Fitness::unknown, "Pause");
        run({with_row(gate, CheckResult::fail, 2)});
        for (const GateRecord& weaker :
             {ended(gate, Verdict::unsupported), with_row(gate, CheckResult::not_run, 2),
              with_row(gate, CheckResult::pass, 1), disk_with(ms)}) {
            run({weaker});
            expect_everywhere(Fitness::no, gate);
        }
        run({with_row(gate, CheckResult::warning, 2)});
        expect_everywhere(Fitness::yes, "warning: Pause: 2 s");
    }
}

TEST_F(OneVerdict, AnEstimateOfAnOlderReleaseNeitherBindsNorClears) {
    const auto stall = [](CheckResult result, bool estimated, std::string sample = "quick") {
        GateReport report;
        add_check(report, {"snapshot_stall", "Stall", "2 s", "1 s", result, "move it"});
        if (estimated) report.parameters.push_back({"estimated", true});
        GateRecord record = with_row("disk_at_work", result);
        record.parameters = report.parameters;
        record.sample = std::move(sample);
        return record;
    };
    run_disk();
    run({stall(CheckResult::fail, true, "full")});
    expect_everywhere(Fitness::no, "disk_at_work failed");
    for (const GateRecord& undecided :
         {ended("disk_at_work", Verdict::unsupported), stall(CheckResult::unknown, true),
          stall(CheckResult::unknown, false), ended("disk_at_work", Verdict::unsupported)}) {
        run({undecided});
        expect_everywhere(Fitness::no, "disk_at_work failed");
    }
    run({stall(CheckResult::pass, true)});
    expect_everywhere(Fitness::yes);
    EXPECT_THAT(served().reason, HasSubstr("used a harmless load"));
    run({stall(CheckResult::fail, false)});
    run({stall(CheckResult::fail, true)});
    run({stall(CheckResult::pass, true, "full")});
    expect_everywhere(Fitness::no, "no later run measured enough");
    EXPECT_THAT(reported_.checks.front().remedy, HasSubstr("--bulk-io force"));
    run({stall(CheckResult::pass, false)});
    expect_everywhere(Fitness::yes);
}

constexpr std::uint64_t mib = 1 << 20;

// A snapshot check of a disk on which `safe_mib` are safe.
GateRecord snapshot_check(
    bool streamed, CheckResult result, std::uint64_t safe_mib, const Profile& profile = {}) {
    GateReport report;
    add_check(report, {"snapshot_stall", "Stall", "2 s", "1 s", result, "move it"});
    GateRecord record = with_row("disk_at_work", result);
    record.parameters = report.parameters;
    add_profile(record.parameters, profile);
    if (streamed) record.parameters.push_back({"gradual_load", std::string("a database")});
    if (streamed && result != CheckResult::fail) record.parameters.push_back({"estimated", true});
    record.measurements = {
        {"write_bandwidth", "bytes_per_second", "made up", Scalar{safe_mib * mib * 4 / 3}},
        {"estimated_snapshot_max", "bytes", "made up", Scalar{safe_mib * mib}}};
    if (streamed != (result == CheckResult::fail)) {
        record.measurements.push_back(
            {"safe_snapshot_size", "bytes", "made up", Scalar{safe_mib * mib}});
    }
    return record;
}

TEST_F(OneVerdict, ASafeSizeQualifiesOnlyForThatSize) {
    const auto fit_for = [&](const Profile& profile) {
        return qualify_storage_for(profile, root_.path(), hosts_).qualified;
    };
    const std::string partly = "qualified for snapshots of up to 90 MiB; 256 MiB was not measured";
    const Profile stated{.snapshot_bytes = 90 * mib};
    run({ended("direct_wal"), disk_with(ms), snapshot_check(true, CheckResult::unknown, 90)});
    expect_everywhere(Fitness::unknown, partly);
    EXPECT_EQ(reported_.headline(), "This host is " + partly);
    EXPECT_EQ(stored_verdict_from_json(to_json(StoredVerdict{reported_}), "")->verdict, reported_);
    EXPECT_TRUE(fit_for(stated));
    EXPECT_FALSE(fit_for({.snapshot_bytes = 91 * mib}));
    EXPECT_FALSE(fit_for({.election_timeout_ns = 900 * ms, .snapshot_bytes = 90 * mib}));
    for (const GateRecord& weaker :
         {snapshot_check(true, CheckResult::pass, 90, stated),
          ended("disk_at_work", Verdict::unsupported)}) {
        run({weaker});
        expect_everywhere(Fitness::unknown, partly);
    }
    run({with_row("host_health", CheckResult::unknown)});
    EXPECT_THAT(reported_.headline(), HasSubstr("This host is undecided"));
    GateRecord healthy = with_row("host_health", CheckResult::pass);
    add_profile(healthy.parameters, stated);
    run({healthy});
    expect_everywhere(Fitness::unknown, partly);
    EXPECT_THAT(served().reason, HasSubstr("give --snapshot-size 90MiB"));
    run({with_row("host_health", CheckResult::fail)});
    EXPECT_THAT(reported_.headline(), HasSubstr("This host is NOT qualified"));
}

TEST_F(OneVerdict, AHostThatRanOnlyWithAStatedSizeIsQualifiedUpToIt) {
    const Profile stated{.snapshot_bytes = 64 * mib};
    std::vector others{with_row("host_health", CheckResult::pass), network_with({{"x"}})};
    for (GateRecord& record : others)
        add_profile(record.parameters, stated);
    run(
        {ended("direct_wal"), disk_with(ms), snapshot_check(true, CheckResult::pass, 64, stated),
         others[0], others[1]});
    expect_everywhere(Fitness::unknown, "qualified for snapshots of up to 64 MiB");
    EXPECT_TRUE(qualify_storage_for(stated, root_.path(), hosts_).qualified);
    run({network_with({{"y", Verdict::error}})});
    expect_everywhere(Fitness::unknown, "it is broken");
}

TEST_F(OneVerdict, ARunWithoutAnAnswerTakesNoPassAway) {
    run(
        {ended("direct_wal"), disk_with(ms), snapshot_check(false, CheckResult::pass, 256),
         with_row("host_health", CheckResult::pass), network_with({{"x"}}), ended("direct_io")});
    GateRecord flushes_uncounted = disk_with(ms);
    flushes_uncounted.verdict = Verdict::unsupported;
    flushes_uncounted.reason = "other programs flush too often";
    for (const GateRecord& record :
         {lasting(1, ms), flushes_uncounted, ended("direct_wal", Verdict::denied),
          ended("direct_io", Verdict::error), with_row("disk_at_work", CheckResult::unknown),
          with_row("host_health", CheckResult::unknown), network_with({{"x", Verdict::error}}),
          ended("peer_network", Verdict::error)}) {
        SCOPED_TRACE(record.id);
        run({record});
        expect_everywhere(Fitness::yes);
    }
}

GateRecord hardware(CheckResult drive, CheckResult array = CheckResult::pass) {
    GateReport report;
    add_check(report, {"drive", "Drive", "read-only", "healthy", drive, "replace it"});
    add_check(report, {"array", "Array", "broken", "whole", array, "repair it"});
    const bool failed = std::max(drive, array) == CheckResult::fail;
    GateRecord record = ended("hardware_health", failed ? Verdict::fail : Verdict::pass);
    record.parameters = report.parameters;
    return record;
}

TEST_F(OneVerdict, TheNewestReadingOfTheHardwareDecides) {
    using enum CheckResult;
    run_disk();
    expect_everywhere(Fitness::yes);
    EXPECT_EQ(std::ranges::count(reported_.checks, "hardware_health", &Check::id), 0);
    GateRecord failure = hardware(fail);
    failure.sample = "full";
    run({failure});
    expect_everywhere(Fitness::no, "hardware_health failed");
    for (const GateRecord& no_answer :
         {hardware(not_run), ended("hardware_health", Verdict::denied),
          ended("hardware_health", Verdict::error), hardware(not_run, fail), hardware(not_run)}) {
        run({no_answer});
        expect_everywhere(Fitness::no, "hardware_health failed");
    }
    run({hardware(pass, fail)});
    expect_everywhere(Fitness::no, "hardware_health failed");
    GateRecord relaxed = hardware(not_run, warning);
    add_profile(relaxed.parameters, {.name = "consul", .snapshot_bytes = 16 * mib});
    run({relaxed});
    expect_everywhere(Fitness::yes, "warning: Array");
    run({hardware(pass)});
    EXPECT_THAT(served().reason, ::testing::Not(HasSubstr("warning: Array")));

    origin_.filesystem = "on another disk";
    facts_.storage.device = "sdzz";
    run({hardware(fail)});
    EXPECT_TRUE(served().qualified);
}

TEST_F(OneVerdict, AFullLoadOutweighsASafeSize) {
    const Profile stated{.snapshot_bytes = 90 * mib};
    run({ended("direct_wal"), disk_with(ms), snapshot_check(false, CheckResult::pass, 90)});
    run({snapshot_check(true, CheckResult::unknown, 90)});
    expect_everywhere(Fitness::yes);
    run({snapshot_check(true, CheckResult::unknown, 60)});
    expect_everywhere(Fitness::unknown, "up to 60 MiB"); // the disk has become slower
    run({snapshot_check(false, CheckResult::fail, 90)});
    run({snapshot_check(true, CheckResult::pass, 90, stated)});
    EXPECT_TRUE(qualify_storage_for(stated, root_.path(), hosts_).qualified);
    run({snapshot_check(true, CheckResult::pass, 256)});
    expect_everywhere(Fitness::no, "disk_at_work failed");
}

TEST_F(OneVerdict, ARerunClearsAPauseAlsoIfItFindsOnlyASafeSize) {
    run({ended("direct_wal"), disk_with(ms), snapshot_check(true, CheckResult::fail, 0)});
    run({snapshot_check(true, CheckResult::unknown, 90)});
    expect_everywhere(Fitness::unknown, "up to 90 MiB");
}

TEST_F(OneVerdict, AClearedFailureIsAWarningFor30Days) {
    const std::vector<std::pair<GateRecord, GateRecord>> reruns{
        {disk_with(20 * ms), disk_with(ms)},
        {snapshot_check(true, CheckResult::fail, 0), snapshot_check(true, CheckResult::pass, 256)},
        {with_row("host_health", CheckResult::fail), with_row("host_health", CheckResult::pass)},
        {network_with({{"x", Verdict::fail}}), network_with({{"x"}})}};
    for (const auto& [failure, pass] : reruns) {
        for (const std::int64_t days : {29, 31}) {
            fs::remove_all(hosts_[0]);
            time_ = unix_seconds_now() - days * 24 * 60 * 60;
            run_disk();
            const std::string warning =
                failure.id + ": failed on " + format_utc(time_).substr(0, 10);
            run({failure});
            expect_everywhere(Fitness::no);
            for (int rerun = 0; rerun < 2; ++rerun) {
                run({pass});
                expect_everywhere(Fitness::yes);
                for (const std::string& text :
                     {reported_.headline(), served().reason, fleet_text(summary())})
                    EXPECT_EQ(text.find(warning) != std::string::npos, days < 30) << text;
            }
        }
    }
}

TEST_F(OneVerdict, ASnapshotCheckCountsOnlyForItsLayout) {
    const Profile apart{
        .snapshot_directory = "/proc", .snapshot_filesystem = local_origin("/proc").filesystem};
    const auto fit_apart = [&] {
        return qualify_storage_for(apart, root_.path(), hosts_).qualified;
    };
    GateRecord pass = with_row("disk_at_work", CheckResult::pass);
    add_profile(pass.parameters, apart);
    const Origin ours = origin_;
    const HostFacts facts = facts_;
    origin_.filesystem = apart.snapshot_filesystem;
    facts_.storage.device = "sdzz";
    run({ended("direct_wal"), disk_with(20 * ms), with_row("disk_at_work", CheckResult::fail)});
    origin_ = ours;
    facts_ = facts;

    run({ended("direct_wal"), disk_with(ms), pass});
    EXPECT_TRUE(fit_apart());
    EXPECT_TRUE(served().undecided) << served().reason;
    EXPECT_EQ(summary().overall().answer, Fitness::yes) << fleet_text(summary());

    run({with_row("disk_at_work", CheckResult::fail)});
    EXPECT_TRUE(fit_apart());
    run({pass});
    EXPECT_THAT(served().reason, HasSubstr("disk_at_work failed"));
}

TEST_F(OneVerdict, TestsOfOurOwnCodeAreNoChecksOfTheHost) {
    run_disk();
    const std::vector<Check> before = reported_.checks;
    run(
        {ended("tla_model", Verdict::unsupported), ended("raft_sweep", Verdict::fail),
         ended("linearizability", Verdict::denied), ended("cluster_failover")});
    EXPECT_EQ(reported_.checks, before);
    run({ended("power_cut", Verdict::fail)});
    expect_everywhere(Fitness::no, "power_cut failed");
}

TEST_F(OneVerdict, AFailedPathStandsThroughADiskRunAndAQuickPass) {
    const auto full = [](Verdict verdict) {
        GateRecord record = network_with({{"x:7420", verdict}});
        record.sample = "full";
        return record;
    };
    run({full(Verdict::fail)});
    run_disk();
    expect_everywhere(Fitness::no, "it is broken");
    run({network_with({{"x"}})});
    expect_everywhere(Fitness::no, "--class full");
    run({full(Verdict::pass)});
    expect_everywhere(Fitness::yes);
}

TEST_F(OneVerdict, NoOtherMachineOrFilesystemLendsOrHidesAResult) {
    const Origin ours = origin_;
    for (const Origin& other : {Origin{"twin", ours.filesystem}, Origin{ours.machine, "other"}}) {
        fs::remove_all(hosts_[0]);
        origin_ = other;
        run_disk();
        EXPECT_THAT(served().reason, HasSubstr("was recorded on another"));
        EXPECT_FALSE(
            qualify(qualification_question("direct_wal", 2, root_.path()), hosts_).qualified);
        origin_ = ours;
        run_disk(20 * ms);
        origin_ = other;
        run_disk();
        EXPECT_EQ(reported_.overall().answer, Fitness::yes);
        origin_ = ours;
        run({network_with({{"x"}})});
        expect_everywhere(Fitness::no, "p99 20.0 ms");
    }
}

TEST_F(OneVerdict, AVolumeTakesItsFailureIntoANewPodButNotItsPass) {
    const std::string ours = std::exchange(origin_.machine, "first pod");
    run({with_row("disk_at_work", CheckResult::fail)});
    origin_.machine = ours;
    run_disk();
    expect_everywhere(Fitness::no, "disk_at_work failed");
    origin_.machine = "third pod";
    run({with_row("disk_at_work", CheckResult::pass)});
    EXPECT_TRUE(served().qualified);
    EXPECT_THAT(served().reason, HasSubstr("not run: Disk during a snapshot"));
}

TEST_F(OneVerdict, ARelaxedResultAnswersNoStricterQuestion) {
    Profile patient;
    patient.set_election_timeout(5000 * ms);
    const auto under = [](const Profile& profile, GateRecord record) {
        add_profile(record.parameters, profile);
        EXPECT_EQ(recorded_profile(record.parameters), profile);
        return record;
    };
    const auto fit_for = [&](const Profile& profile) {
        return qualify_storage_for(profile, root_.path(), hosts_).qualified;
    };
    run({ended("direct_wal"), under(patient, disk_with(20 * ms))});
    expect_everywhere(Fitness::no, "p99 20.0 ms");
    EXPECT_TRUE(fit_for(patient));
    const auto passed = [](const char* gate) { return with_row(gate, CheckResult::pass); };
    const auto failed = [](const char* gate) { return with_row(gate, CheckResult::fail); };
    const std::vector<std::pair<GateRecord, GateRecord>> gates{
        {passed("disk_at_work"), failed("disk_at_work")},
        {passed("host_health"), failed("host_health")},
        {network_with({{"x"}}), network_with({{"x", Verdict::fail}})}};
    for (const Profile& relaxed : {patient, Profile{.snapshot_bytes = 64 << 20}}) {
        for (const auto& [pass, failure] : gates) {
            SCOPED_TRACE(pass.id + relaxed.flags());
            fs::remove_all(hosts_[0]);
            run({ended("direct_wal"), disk_with(ms), under(relaxed, pass)});
            expect_everywhere(
                Fitness::unknown, relaxed == patient ? "measured only for " + relaxed.text()
                                                     : "qualified for snapshots of up to 64 MiB");
            run({failure});
            run({under(relaxed, pass)});
            expect_everywhere(Fitness::no);
            // Smaller snapshots could not have met the failure, which named no size.
            EXPECT_EQ(fit_for(relaxed), relaxed == patient || pass.id != "disk_at_work");
            run({pass});
            run({under(relaxed, pass)});
            expect_everywhere(Fitness::yes);
        }
    }
    EXPECT_FALSE(fit_for(profile_for(known_systems().front()))) << "its port was not required";
}

TEST_F(OneVerdict, ABusyDiskIsUndecidedAlsoInAnOlderResult) {
    for (const CheckResult skipped : {CheckResult::unknown, CheckResult::not_run}) {
        GateReport report;
        add_check(report, {.id = "snapshot_stall", .result = skipped, .detail = "it is busy"});
        add_check(report, {.id = "disk_in_use", .result = CheckResult::warning});
        GateRecord record = ended("disk_at_work", Verdict::unsupported);
        record.parameters = report.parameters;
        run({ended("direct_wal"), disk_with(ms), record});
        expect_everywhere(Fitness::unknown, "it is busy");
    }
}

TEST_F(OneVerdict, AResultWithoutAMachineCountsOnlyIfItCanBeNoOthers) {
    const Origin ours = std::exchange(origin_, {});
    run_disk();
    EXPECT_TRUE(served().qualified);
    EXPECT_THAT(served().reason, HasSubstr("warning: Machine of the results: not recorded"));
    std::ofstream(root_ / "accepted.json") << to_json(list_campaigns(hosts_[0]));
    EXPECT_FALSE(served().qualified) << "it came with a clone";
    fs::remove(root_ / "accepted.json");
    facts_.name = "db2";
    run_disk();
    EXPECT_FALSE(served().qualified);
    EXPECT_TRUE(qualify_storage(root_.path(), std::vector{hosts_[0] / "db2"}).qualified);
    facts_.name = "db3";
    origin_ = ours;
    run({ended("direct_wal")});
    EXPECT_THAT(reported_.headline(), HasSubstr("possibly on another machine"));
}

TEST_F(OneVerdict, WhatTheRunFoundBelowItsMountStandsForAFastDiskAndASlowOne) {
    for (const std::uint64_t ns : {ms, 20 * ms}) {
        run_disk(ns);
        Campaign campaign = *load_campaign(newest_);
        reported_.disk = {Fitness::no, "a RAM disk"};
        campaign.stored_verdict = to_json(StoredVerdict{reported_});
        const PastRun past{&campaign, newest_};
        EXPECT_EQ(verdict_of_runs({&past, 1}).overall(), reported_.disk);
    }
}

TEST_F(OneVerdict, AnOldPassShowsItsAge) {
    time_ -= std::int64_t{400} * 24 * 60 * 60;
    run_disk();
    run({ended("direct_wal")});
    expect_everywhere(Fitness::yes, "warning: Age of the results: 400 days");
}

TEST_F(OneVerdict, StrayFilesAreNoDamageAndNoOlderPassHidesDamage) {
    run_disk();
    run_disk();
    for (const fs::path& folder : {hosts_[0], hosts_[0] / "db1", newest_, newest_ / "summary"}) {
        for (const char* name :
             {".DS_Store", "._host.json", "Thumbs.db", "notes.txt", "host.json~"})
            std::ofstream(folder / name) << "x";
    }
    fs::create_directories(hosts_[0] / "__MACOSX/db1" / newest_.filename());
    fs::create_directories(hosts_[0] / "db1/logs");
    fs::create_directory_symlink(newest_.filename(), hosts_[0] / "db1/latest");
    expect_everywhere(Fitness::yes);
    EXPECT_EQ(summary().hosts.size(), 1U);
    std::ofstream(newest_ / "durable_write_file.json") << "{";
    EXPECT_FALSE(served().qualified);
    EXPECT_THAT(served().reason, HasSubstr("checksum differs"));
    EXPECT_EQ(summary().count(HostStatus::damaged), 1U);
    run_disk();
    EXPECT_TRUE(served().qualified);
    EXPECT_THAT(fleet_text(summary()), HasSubstr("warning: Damaged older result"));
}

TEST_F(OneVerdict, AResultThatStandsInForANewerOneSaysSo) {
    run({ended("direct_wal"), disk_with(ms), with_row("host_health", CheckResult::warning)});
    run({with_row("host_health", CheckResult::unknown)});
    EXPECT_THAT(reported_.checks.front().detail, HasSubstr("from the run of 2"));
    run_disk(20 * ms);
    run_disk();
    std::ofstream(newest_ / "durable_write_file.json") << "{";
    EXPECT_THAT(served().reason, ::testing::ContainsRegex("p99 20.0 ms.*damaged"));
}

TEST_F(OneVerdict, TheSummaryFindsResultsBesideAHostsCampaigns) {
    run_disk(20 * ms);
    const fs::path slow = newest_;
    run_disk();
    fs::create_directory(hosts_[0] / "db1/data");
    fs::rename(slow, hosts_[0] / "db1/data" / slow.filename());
    EXPECT_THAT(fleet_text(summary()), ::testing::ContainsRegex("db1/data +NOT qualified"));
}

} // namespace one_verdict_test
} // namespace promtact::gates
