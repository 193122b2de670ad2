// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// durable_write_file on ext4 over a modelled disk. A busy host only adds latency, so these tests
// assert lower bounds.
#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>

#include <gmock/gmock.h>

#include <promtact/base/error_text.hpp>
#include <promtact/block/volume.hpp>
#include <promtact/gates/disk_verdict.hpp>

#include "declarations_internal.hpp"
#include "temporary_directory.hpp"

namespace promtact::gates {
namespace faulty_disks_test {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

class FaultyDisk : public ::testing::Test {
  protected:
    void SetUp() override {
        const auto host = block::check_host(block::FileSystem::ext4);
        if (!host) GTEST_SKIP() << host.error().context;
        auto made = block::Volume::create({.mount_point = directory_ / "mount"});
        ASSERT_TRUE(made) << describe(made.error());
        volume_ = *std::move(made);
        options_.directory = volume_->data();
        options_.sampling_max = milliseconds{300};
    }

    // Calls `change` between two writes, at the start of the timed part.
    template <class Change>
    void run_gate(Change change) {
        const auto on_step = [&](std::string_view step) {
            if (step.starts_with("timed writes, 0s")) change();
        };
        const auto report = run_durable_write_file(GateContext(options_, false, on_step));
        ASSERT_TRUE(report) << describe(report.error());
        report_ = *report;
        disk_ = read_disk_measurement(report_.measurements, report_.samples);
    }

    test_support::TemporaryDirectory directory_{};
    std::optional<block::Volume> volume_{};
    GateOptions options_{.duration = milliseconds{1000}};
    GateReport report_{};
    DiskMeasurement disk_{};
};

TEST_F(FaultyDisk, OneStallFailsALimitAndIsInTheSeries) {
    options_.max_p99 = milliseconds{200};
    std::jthread repair;
    run_gate([&] {
        volume_->set({.stalled = true});
        repair = std::jthread([&] {
            for (int i = 0; i < 30'000 && volume_->counters().stalled == 0; ++i)
                std::this_thread::sleep_for(milliseconds{1});
            std::this_thread::sleep_for(milliseconds{700});
            volume_->set({});
        });
    });

    EXPECT_EQ(report_.verdict, Verdict::fail);
    EXPECT_THAT(report_.reason, HasSubstr("a write stalled"));
    ASSERT_FALSE(disk_.overwrites.maxima.empty());
    EXPECT_GE(std::ranges::max(disk_.overwrites.maxima), consensus_stall_ns);
}

TEST_F(FaultyDisk, CreditThatEndsAfterTheFlushCountIsSeenByEveryPattern) {
    run_gate([&] { volume_->set({.flush_time = milliseconds{15}}); });

    EXPECT_GE(disk_.overwrites.latency.min(), 15'000'000U);
    EXPECT_GE(disk_.appends.latency.min(), 15'000'000U);
    EXPECT_GE(disk_.dsync_p50_ns, 15'000'000U);
    EXPECT_EQ(judge_disk(disk_).both.suitable, false);
}

TEST_F(FaultyDisk, AppendsPayForTheJournalCommit) {
    run_gate([&] { volume_->set({.flush_time = milliseconds{6}}); });

    EXPECT_GE(disk_.appends.latency.p99(), 12'000'000U);
    EXPECT_EQ(judge_disk(disk_).appends.suitable, false);
}

} // namespace faulty_disks_test
} // namespace promtact::gates
