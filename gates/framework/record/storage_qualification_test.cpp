// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include <promtact/gates/campaign.hpp>
#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "test_paths.hpp"
#include "testing/fake_gates_internal.hpp"

namespace promtact::gates {
namespace storage_qualification_test {

using ::testing::HasSubstr;

GateRecord result_of(std::string_view id, Verdict verdict = Verdict::pass) {
    GateRecord record = record_of(fakes::fake_info(id), GateClass::quick);
    record.revision = 2;
    record.verdict = verdict;
    if (verdict != Verdict::pass) record.reason = "17 blocks are lost";
    record.control = ControlRecord{"turn_it_off", "fail", "fail", ""};
    record.run.started_at = "2026-11-29T20:48:20Z";
    record.run.commit = "unknown";
    return record;
}

GateRecord steady_writes(std::uint64_t latency_ns, Verdict verdict = Verdict::pass) {
    Histogram latency;
    for (int i = 0; i < 400; ++i)
        latency.record(latency_ns);
    GateRecord record = result_of("durable_write_file", verdict);
    record.measurements = {
        {"durable_write_latency", "ns", "made up", latency},
        {"timed_duration", "ns", "made up", Scalar{15'000'000'000}},
        {"timed_interval", "ns", "made up", Scalar{250'000'000}}};
    record.samples = {{"durable_write_p50", "ns", std::vector<std::uint64_t>(60, latency_ns)}};
    return record;
}

class StorageQualification : public ::testing::Test {
  protected:
    void SetUp() override {
        const std::string why = inspect_storage(hosts_.path()).not_durable;
        if (!why.empty()) GTEST_SKIP() << "needs a durable build directory: " << why;
        const QualificationQuestion running = qualification_question("", 1, {});
        facts_.name = "test-host";
        facts_.kernel = {.release = running.kernel, .version = running.kernel_version};
        facts_.storage = collect_storage_facts(hosts_.path());
    }

    void record(std::vector<GateRecord> records, const HostFacts& facts) {
        auto writer = CampaignWriter::open(hosts_.path(), facts.name);
        ASSERT_TRUE(writer && writer->write_host(facts));
        for (GateRecord& one : records)
            ASSERT_TRUE(writer->add(one));
        ASSERT_TRUE(writer->finish(++time_, "unknown"));
    }
    void record(std::vector<GateRecord> records) { record(std::move(records), facts_); }

    std::string answer() {
        return host_answer(qualify_storage(hosts_.path() / "not/yet", std::vector{hosts_.path()}));
    }

    // The summary of a run that has just produced these results.
    StorageSummary summary_after(std::vector<GateRecord> records) {
        return summarize_storage({.records = std::move(records),
                                  .directory = hosts_.path(),
                                  .earlier = find_disk_results(
                                      facts_.kernel, facts_.storage, std::vector{hosts_.path()})})
            .front();
    }

    test_support::TemporaryDirectory hosts_{test_build_path("")};
    HostFacts facts_;
    std::int64_t time_ = 1'800'000'000;
    const GateRecord wal_ = result_of("direct_wal");
    const GateRecord fast_ = steady_writes(200'000);
};

TEST_F(StorageQualification, NeedsBothGatesFromAnyCampaign) {
    record({wal_});
    EXPECT_THAT(answer(), HasSubstr("undecided: there is no result of durable_write_file"));
    record({fast_});
    EXPECT_THAT(answer(), ::testing::StartsWith("qualified: "));
    EXPECT_THAT(answer(), HasSubstr("power-loss safety is untested"));
    record({result_of("direct_wal", Verdict::fail)});
    EXPECT_THAT(answer(), HasSubstr("NOT qualified: direct_wal ended in fail"));
}

TEST_F(StorageQualification, IsGivenExactlyWhenTheSummarySaysSuitable) {
    for (const GateRecord& writes :
         {fast_, steady_writes(20'000'000), steady_writes(200'000, Verdict::fail),
          steady_writes(200'000, Verdict::unsupported), result_of("durable_write_file"),
          result_of("durable_write_file", Verdict::error)}) {
        const StorageSummary summary = summary_after({wal_, writes});
        record({wal_, writes});
        EXPECT_EQ(summary.qualification->qualified, summary.suitable == true) << summary.reason;
        EXPECT_THAT(answer(), ::testing::StartsWith(host_answer(*summary.qualification)));
        EXPECT_EQ(summary.suitable == true, time_ == 1'800'000'001) << "only the first is good";
    }
}

TEST_F(StorageQualification, ReadsAResultWithoutATimedPartAndAsksForANewOne) {
    GateRecord old = fast_;
    old.revision = 1;
    old.measurements.resize(1);
    old.samples.clear();
    record({wal_, old});
    EXPECT_THAT(answer(), HasSubstr("undecided: the result has no timed measurement"));
    EXPECT_THAT(answer(), HasSubstr("run promtact gates run direct_wal durable_write_file"));
}

TEST_F(StorageQualification, IsNotGivenByAnotherDiskOfTheSameName) {
    HostFacts other = facts_;
    other.storage.size_bytes = 4096;
    record({wal_, fast_}, other);
    other = facts_;
    other.storage.filesystem = "other";
    record({wal_, fast_}, other);
    EXPECT_THAT(answer(), HasSubstr("undecided: durable_write_file was recorded for device"));
}

TEST_F(StorageQualification, AFailedPlugPullStandsUntilOnePasses) {
    HostFacts before_upgrade = facts_;
    before_upgrade.kernel.release = "5.10.0";
    record({result_of("plug_pull", Verdict::fail)}, before_upgrade);
    record({wal_, fast_, result_of("plug_pull", Verdict::unsupported)});
    EXPECT_THAT(answer(), HasSubstr("NOT qualified: the plug-pull test of 2026-11-29 failed: 17"));
    EXPECT_EQ(summary_after({fast_, result_of("plug_pull", Verdict::error)}).suitable, false);

    record({result_of("plug_pull")});
    EXPECT_THAT(answer(), ::testing::StartsWith("qualified: "));
    EXPECT_EQ(summary_after({fast_}).power_loss_safe, true);
}

TEST_F(StorageQualification, APlugPullFollowsItsDiskAndNotTheDeviceName) {
    const std::string ours = disk_fingerprint(facts_.storage);
    if (ours.empty()) GTEST_SKIP() << "needs a disk with a serial number";
    const auto pull = [](Verdict verdict, const std::string& disk) {
        GateRecord record = result_of("plug_pull", verdict);
        record.parameters = {{std::string(disk_fingerprint_parameter), disk}};
        return record;
    };
    HostFacts renamed = facts_;
    renamed.storage.device = "sdzz";
    record({pull(Verdict::fail, ours)}, renamed);
    record({wal_, fast_, pull(Verdict::pass, "its twin")});
    EXPECT_THAT(answer(), HasSubstr("NOT qualified: the plug-pull test of"));
}

} // namespace storage_qualification_test
} // namespace promtact::gates
