// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include <promtact/gates/disk_verdict.hpp>

#include "confined.hpp"
#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"

namespace promtact::gates {
namespace {

using ::testing::HasSubstr;
namespace fs = std::filesystem;

class DurableWriteFileGate : public testing::StorageGate {};

TEST_F(DurableWriteFileGate, PassesHereAndLeavesNothing) {
    expect_pass(&run_durable_write_file);
}

TEST_F(DurableWriteFileGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_durable_write_file, HasSubstr("flushes reached it"));
}

TEST_F(DurableWriteFileGate, LeavesNothingWhenKilledAtEachPoint) {
    PROMTACT_NEEDS_REPORT(run(&run_durable_write_file, false));
    kill_at_each_point(&run_durable_write_file);
}

TEST_F(DurableWriteFileGate, LeavesNothingWhenKilledAtRandomTimes) {
    PROMTACT_NEEDS_REPORT(run(&run_durable_write_file, false));
    kill_at_random_times(&run_durable_write_file);
}

TEST_F(DurableWriteFileGate, RunsUnprivileged) {
    if (::geteuid() != 0) GTEST_SKIP() << "needs root to drop it";
    fs::permissions(options_.directory, fs::perms::all);
    const pid_t child = ::fork();
    if (child == 0) {
        if (::setgid(65534) != 0 || ::setuid(65534) != 0) ::_exit(3);
        const auto report = run(&run_durable_write_file, false);
        if (report) ::_exit(exit_code(report->verdict));
        std::fprintf(stderr, "%s\n", describe(report.error()).c_str());
        ::_exit(report.error().code == Errc::unsupported ? 77 : 2);
    }
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    if (WEXITSTATUS(status) == 77) GTEST_SKIP() << "needs a disk quiet enough to count flushes";
    EXPECT_EQ(WEXITSTATUS(status), 0);
}

TEST_F(DurableWriteFileGate, TakesFewerSamplesWhenTimeIsShort) {
    PROMTACT_NEEDS_REPORT(run(&run_durable_write_file, false));
    const auto report =
        run_durable_write_file(GateContext(options_, false, {}, std::chrono::nanoseconds{1}));

    ASSERT_TRUE(report) << describe(report.error());
    EXPECT_EQ(std::get<Histogram>(report->measurements.front().value).count(), 1U);
}

TEST_F(DurableWriteFileGate, RecordsEveryPatternOverTime) {
    options_.duration = std::chrono::milliseconds{500};
    const auto report = run(&run_durable_write_file, false);

    PROMTACT_NEEDS_REPORT(report);
    const DiskMeasurement disk = read_disk_measurement(report->measurements, report->samples);
    EXPECT_EQ(disk.duration_ns, 500'000'000U);
    EXPECT_EQ(disk.interval_ns, 250'000'000U);
    for (const PatternLatency& pattern : {disk.overwrites, disk.appends}) {
        ASSERT_EQ(pattern.maxima.size(), 2U);
        EXPECT_GT(std::ranges::max(pattern.maxima), 0U);
        EXPECT_LE(std::ranges::max(pattern.maxima), disk.slowest_ns);
    }
    EXPECT_GT(disk.dsync_p50_ns, 0U);
    EXPECT_NE(judge_disk(disk).both.suitable, true);
    EXPECT_TRUE(nothing_is_left());
}

TEST_F(DurableWriteFileGate, MeasuresPlainSystemCallsWhereSeccompBlocksIoUring) {
    PROMTACT_NEEDS_REPORT(run(&run_durable_write_file, false));
    const std::string path = test_support::in_child([&]() -> std::string {
        if (!test_support::forbid_io_uring(EPERM)) return "no filter";
        const auto report = run(&run_durable_write_file, false);
        if (!report) return describe(report.error());
        if (report->verdict == Verdict::fail) return report->reason;
        return std::get<std::string>(
            std::ranges::find(report->parameters, "io_path", &Parameter::name)->value);
    });

    EXPECT_THAT(path, HasSubstr("pwrite and fdatasync"));
}

} // namespace
} // namespace promtact::gates
