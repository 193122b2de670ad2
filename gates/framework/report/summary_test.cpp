// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include <promtact/gates/report.hpp>

namespace promtact::gates {
namespace summary_test {

using ::testing::HasSubstr;

constexpr std::uint64_t ms = 1'000'000;

RunOutcome device_run(std::uint64_t disk_ns, std::uint64_t wait_ns) {
    Histogram latency;
    latency.record(disk_ns + wait_ns);
    GateRecord record{.id = "durable_write_block", .verdict = Verdict::pass};
    record.parameters = {{"target", std::string("block device")}};
    record.measurements = {
        {"durable_write_latency", "ns", "", latency},
        {"throughput", "operations_per_second", "", Scalar{1}},
        {"cpu_wait_p99", "ns", "", Scalar{wait_ns}},
        {"p99_without_cpu_wait", "ns", "", Scalar{disk_ns}}};
    RunOutcome outcome;
    outcome.directory = "/";
    outcome.records.push_back(record);
    outcome.verdict = host_verdict(outcome);
    return outcome;
}

TEST(StorageSummary, CpuContentionIsNamedAndIsNoPass) {
    const RunOutcome busy = device_run(ms, 11 * ms);
    EXPECT_EQ(summarize_storage(busy).back().suitable, false);
    EXPECT_THAT(html_report(busy), HasSubstr("The host is short of CPU"));
    EXPECT_THAT(
        html_report(device_run(20 * ms, 11 * ms)), ::testing::Not(HasSubstr("short of CPU")));
}

TEST(StorageSummary, ASlowDiskIsNotBlamedOnTheCpu) {
    EXPECT_THAT(html_report(device_run(50 * ms, ms)), ::testing::Not(HasSubstr("short of CPU")));
}

} // namespace summary_test
} // namespace promtact::gates
