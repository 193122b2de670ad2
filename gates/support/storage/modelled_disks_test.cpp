// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The disk verdict on series recorded in virtual time, so that the host's load does not matter.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>

#include <gmock/gmock.h>

#include <promtact/gates/report.hpp>

#include "latency_timeline_internal.hpp"

namespace promtact::gates {
namespace modelled_disks_test {

using ::testing::HasSubstr;

constexpr std::uint64_t ms = 1'000'000;
constexpr std::uint64_t second = 1000 * ms;
constexpr std::uint64_t fast = ms / 5;

struct Write {
    std::uint64_t number = 0; // from 1
    std::uint64_t at = 0;
    bool append = false;
};
using Model = std::function<std::uint64_t(Write)>;

GateReport record_run(const Model& latency, std::uint64_t duration = 15 * second) {
    GateReport report;
    Histogram totals[2];
    LatencyTimeline timelines[2] = {LatencyTimeline(duration), LatencyTimeline(duration)};
    for (Write write; write.at < duration; write.append = !write.append) {
        for (const std::uint64_t end = std::min(write.at + 100 * ms, duration); write.at < end;) {
            ++write.number;
            const std::uint64_t took = latency(write);
            totals[write.append].record(took);
            timelines[write.append].record(write.at, took);
            write.at += took;
        }
    }
    report.measurements = {
        {"durable_write_latency", "ns", "", totals[0]},
        {"append_latency", "ns", "", totals[1]},
        {"timed_duration", "ns", "", Scalar{duration}},
        {"timed_interval", "ns", "", Scalar{timelines[0].interval_ns()}}};
    timelines[0].finish("durable_write", report);
    timelines[1].finish("append", report);
    return report;
}

DiskMeasurement measure(const Model& latency, std::uint64_t duration = 15 * second) {
    const GateReport report = record_run(latency, duration);
    return read_disk_measurement(report.measurements, report.samples);
}

Model steady(std::uint64_t ns) {
    return [=](Write) { return ns; };
}
Model every(std::uint64_t writes, std::uint64_t ns) {
    return [=](Write write) { return write.number % writes == 0 ? ns : fast; };
}
Model slow_between(std::uint64_t from, std::uint64_t to, std::uint64_t ns) {
    return [=](Write write) { return write.at >= from && write.at < to ? ns : fast; };
}

struct Disk {
    const char* name;
    Model latency;
    std::optional<bool> suitable;
    const char* says;
};

const Disk disks[] = {
    {"Fast", steady(fast), true, "is under etcd's guidance of 10 ms, with no stall in 15.0 s"},
    {"JustFastEnough", steady(9 * ms), true, "under"},
    {"RareOutliers", every(10'000, 40 * ms), true, "under"},
    {"SettlesBelowTheLimit", slow_between(3 * second, 99 * second, 6 * ms), true, "under"},
    {"SlowOnlyWhileWarmingUp", slow_between(0, 300 * ms, 20 * ms), true, "under"},
    {"Slow", steady(11 * ms), false, "is over etcd's guidance"},
    {"FrequentStalls", every(150, 2 * second), false, "stalled for 2.00 s"},
    {"OneShortStall", every(50'000, 300 * ms), false, "stalled for 300 ms"},
    {"ThrottledInBursts", every(500, 90 * ms), false, "pauses of up to 90.0 ms"},
    {"CreditEndsEarly", slow_between(second, 99 * second, 25 * ms), false, "25.0 ms"},
    {"CreditEndsLate", slow_between(13'500 * ms, 99 * second, 12 * ms), false, "rose to 12.0 ms"},
    {"SlowInTheMiddle", slow_between(6 * second, 8 * second, 12 * ms), false, "after 6.00 s"},
    {"SlowInShortSpells",
     [](Write write) { return write.at % (3 * second) > 2200 * ms ? 11 * ms : fast / 4; }, false,
     "was over 10.0 ms for"},
    {"TailGrows",
     [](Write write) { return write.at > 10 * second && write.number % 60 == 0 ? 11 * ms : fast; },
     false, "last third"},
    {"CreditEndsWithTheRun", slow_between(14'500 * ms, 99 * second, 25 * ms), std::nullopt,
     "still rising"},
    {"SlowsGradually", [](Write write) { return fast + write.at / 2000; }, std::nullopt,
     "still rising"}};

class ModelledDisk : public ::testing::TestWithParam<std::size_t> {};

TEST_P(ModelledDisk, GetsItsVerdict) {
    const Disk& disk = disks[GetParam()];
    const DiskFinding found = judge_disk(measure(disk.latency)).both;
    EXPECT_EQ(found.suitable, disk.suitable) << found.reason;
    EXPECT_THAT(found.reason, HasSubstr(disk.says));
}

INSTANTIATE_TEST_SUITE_P(
    Table, ModelledDisk, ::testing::Range<std::size_t>(0, std::size(disks)),
    [](const ::testing::TestParamInfo<std::size_t>& row) { return disks[row.param].name; });

TEST(DiskVerdict, NamesThePatternThatIsTooSlow) {
    const DiskVerdict verdict =
        judge_disk(measure([](Write write) { return write.append ? 12 * ms : 6 * ms; }));
    EXPECT_EQ(verdict.overwrites.suitable, true);
    EXPECT_EQ(verdict.appends.suitable, false);
    EXPECT_EQ(verdict.both.suitable, false);
    EXPECT_THAT(verdict.both.reason, HasSubstr("p99 12.0 ms of appends is over"));
}

TEST(DiskVerdict, AStallCountsAgainstBothPatterns) {
    const DiskVerdict verdict =
        judge_disk(measure([](Write write) { return write.number == 1 ? second : ms; }));
    EXPECT_EQ(verdict.overwrites.suitable, false);
    EXPECT_EQ(verdict.appends.suitable, false);
}

TEST(DiskVerdict, AShortRunCanOnlySayNo) {
    EXPECT_EQ(judge_disk(measure(steady(ms), 9 * second)).both.suitable, std::nullopt);
    EXPECT_EQ(judge_disk(measure(steady(20 * ms), second)).both.suitable, false);
}

TEST(DiskVerdict, AnInterruptedRunIsNotSuitable) {
    DiskMeasurement disk = measure(steady(ms));
    disk.unobserved_ns = 2 * second;
    EXPECT_EQ(judge_disk(disk).both.suitable, std::nullopt);
    disk.unobserved_ns = disk.longest_gap_ns = 300 * ms;
    EXPECT_THAT(judge_disk(disk).both.reason, HasSubstr("interrupted"));
}

TEST(DiskVerdict, NamesCpuContentionOnlyIfTheWritesWaited) {
    for (const Model& model :
         {every(500, 90 * ms), every(50'000, 300 * ms),
          slow_between(6 * second, 8 * second, 12 * ms)}) {
        DiskMeasurement disk = measure(model);
        disk.overwrites.cpu_wait = disk.appends.cpu_wait = CpuWait{2 * fast, 2 * fast};
        EXPECT_FALSE(judge_disk(disk).both.cpu_contention);
        disk.slowest_cpu_wait_ns = disk.slowest_ns - fast;
        EXPECT_THAT(judge_disk(disk).both.reason, ::testing::Not(HasSubstr("CPU")));
        EXPECT_TRUE(judge_disk(disk).both.cpu_contention);
        EXPECT_EQ(judge_disk(disk).both.suitable, false);
    }
}

TEST(DiskVerdict, UsesTheOperatorsLimit) {
    const DiskMeasurement disk = measure(steady(15 * ms));
    EXPECT_EQ(judge_disk(disk, {.p99_ns = 20 * ms}).both.suitable, true);
    EXPECT_EQ(judge_disk(measure(every(150, second)), {.p99_ns = 20 * ms}).both.suitable, false);
}

TEST(DiskVerdict, ALongRunFindsLateCreditExhaustionInABoundedSeries) {
    const DiskMeasurement disk = measure(
        [](Write write) { return write.at < 590 * second ? 4 * ms : 25 * ms; }, 600 * second);
    EXPECT_EQ(disk.overwrites.p50s.size(), 240U);
    EXPECT_THAT(judge_disk(disk).both.reason, HasSubstr("after 590 s"));
}

TEST(DiskVerdict, TheReportPlotsBothPatternsWithTheLimits) {
    const GateReport report = record_run(every(150, 2 * second));
    RunOutcome outcome{
        .records =
            {{.id = "durable_write_file",
              .verdict = Verdict::pass,
              .measurements = report.measurements,
              .samples = report.samples}},
        .directory = "/"};
    outcome.verdict = host_verdict(outcome);
    const std::string html = html_report(outcome);
    for (const char* text :
         {"Overwrites over time", "Appends over time", "p99 limit 10ms", "stall limit 250ms",
          ">10s<", "TOO SLOW for etcd", "safety is untested"})
        EXPECT_THAT(html, HasSubstr(text));
}

} // namespace modelled_disks_test
} // namespace promtact::gates
