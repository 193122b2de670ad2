// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <sys/resource.h>

#include <gmock/gmock.h>

#include <promtact/gates/bulk_io.hpp>

#include "declarations_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"
#include "write_load/workload_internal.hpp"

namespace promtact::gates::load_gate {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
constexpr std::uint64_t ms = 1'000'000;
constexpr std::uint64_t many_cpus = 64'000'000;
constexpr Step each_millisecond{.rate = 1000, .length_ns = 2000 * ms, .p99_ns = 100 * ms};

TEST(WriteLoadAnswers, AWriteWaitsForTheLogAndForACommitInFlight) {
    Answers answers(each_millisecond);
    EXPECT_EQ(answers.begin_commit(), 0U);
    answers.logged(3, 5 * ms);
    EXPECT_EQ(answers.latency().min(), 3 * ms);
    EXPECT_EQ(answers.begin_commit(), 3U);
    answers.logged(8, 10 * ms);
    EXPECT_EQ(answers.latency().count(), 3U);
    answers.end_commit(60 * ms);
    EXPECT_EQ(answers.latency().max(), 57 * ms);
    EXPECT_EQ(answers.begin_commit(), 5U);
}

TEST(WriteLoadAnswers, AStepIsMissedOnceOverOnePerCentIsLate) {
    const auto missed = [](std::uint64_t logged, std::uint64_t now_ns) {
        Answers answers(each_millisecond);
        answers.logged(logged, now_ns);
        return answers.missed();
    };
    EXPECT_FALSE(missed(100, 120 * ms));
    EXPECT_TRUE(missed(100, 121 * ms));
    EXPECT_FALSE(missed(1, 120 * ms));
    EXPECT_TRUE(missed(1, 121 * ms)) << "the writes that still wait for the log count too";
}

TEST(WriteLoadRules, OnlyTheDefaultRateGetsALongLimit) {
    GateOptions options;
    EXPECT_EQ(step_at(8000, options).p99_ns, 100 * ms);
    options.profile.sync_p99_ns = 600 * ms;
    EXPECT_EQ(step_at(150, options).p99_ns, 6000 * ms);
    EXPECT_EQ(step_at(8000, options).p99_ns, 250 * ms);
}

// The limit of a disk that serves one request of up to 256 KiB at a time. A round of one page in
// each file takes it 4 requests and 3 flushes.
LoadLimit limit_of(std::uint64_t rate, std::uint64_t iops, std::uint64_t mb, std::uint64_t flush) {
    const auto time_of = [&](std::uint64_t bytes) {
        return std::max((bytes / (256 << 10) + 1) * second_ns / iops, bytes * 1000 / mb);
    };
    const std::uint64_t least_ns = 4 * time_of(page_bytes) + 3 * flush;
    const std::uint64_t requests = pages_for(rate / 10);
    const std::uint64_t bytes = rate / 10 * entry_bytes + requests * page_bytes;
    return bottleneck_of(
        {least_ns, least_ns + requests * time_of(page_bytes), least_ns + time_of(bytes), requests});
}

TEST(WriteLoadRules, NamesWhatTheDiskLacks) {
    EXPECT_EQ(limit_of(150, 60, 125, ms), LoadLimit::iops);
    EXPECT_EQ(limit_of(8000, 500, 125, ms), LoadLimit::iops);
    EXPECT_EQ(limit_of(1000, 3000, 2, ms), LoadLimit::bandwidth);
    EXPECT_EQ(limit_of(8000, 3000, 20, ms), LoadLimit::bandwidth);
    EXPECT_EQ(limit_of(150, 3000, 125, 40 * ms), LoadLimit::flush_time);
    EXPECT_EQ(limit_of(8000, 10'000, 500, 10 * ms), LoadLimit::flush_time);
    EXPECT_EQ(bottleneck_of({.least_ns = second_ns, .requests = 4}), LoadLimit::flush_time);
}

struct ModelHost {
    std::uint64_t rate_max = UINT64_MAX;
    LoadLimit limit = LoadLimit::iops;
    std::uint64_t cpus_ppm = many_cpus;
    std::vector<std::uint64_t> tried{};

    CarriedLoad asked_for(std::uint64_t asked) {
        return *climb({.load_rate = asked}, cpus_ppm, [&](std::uint64_t rate) -> Result<LoadLimit> {
            tried.push_back(rate);
            return rate > rate_max ? limit : LoadLimit::none;
        });
    }
};

TEST(WriteLoadRules, ClimbsThroughTheClassesAndTheAskedRateToTheFirstMiss) {
    ModelHost fast;
    EXPECT_EQ(fast.asked_for(1000), (CarriedLoad{15'000, 0, LoadLimit::none}));
    EXPECT_THAT(fast.tried, ElementsAre(150, 1000, 8000, 15'000));
    ModelHost slow{.rate_max = 3000};
    EXPECT_EQ(slow.asked_for(2500), (CarriedLoad{2500, 8000, LoadLimit::iops}));
    EXPECT_THAT(slow.tried, ElementsAre(150, 1000, 2500, 8000));
}

TEST(WriteLoadRules, TriesNoRateForWhichTheCpusAreTooFew) {
    ModelHost small{.cpus_ppm = 200'000};
    EXPECT_EQ(small.asked_for(150), (CarriedLoad{150, 1000, LoadLimit::cpu}));
    EXPECT_THAT(small.tried, ElementsAre(150));
    ModelHost shared{.rate_max = 150, .limit = LoadLimit::untried, .cpus_ppm = 1'000'000};
    EXPECT_EQ(shared.asked_for(1000), (CarriedLoad{150, 1000, LoadLimit::untried}));
    EXPECT_EQ(shared.asked_for(15'000), (CarriedLoad{150, 15'000, LoadLimit::cpu}));
}

TEST(WriteLoadRules, TheLargestCauseDecidesWhoIsToBlame) {
    const auto blamed = [](std::uint64_t neighbour_ppm) {
        return blames_others(
            std::vector<Diagnosis>{
                {.cause = Cause::device, .share_ppm = 1'000'000 - neighbour_ppm},
                {.cause = Cause::neighbour, .share_ppm = neighbour_ppm}});
    };
    EXPECT_TRUE(blamed(700'000));
    EXPECT_FALSE(blamed(300'000));
    EXPECT_FALSE(blames_others({}));
}

class WriteLoadGate : public testing::StorageGate {
  protected:
    // No busy machine misses the default rate with this limit.
    void judge_patiently() {
        options_.duration = std::chrono::seconds{10};
        options_.profile.sync_p99_ns = 1000 * ms;
    }
};

TEST_F(WriteLoadGate, AShortRunWritesButNamesNoLoad) {
    options_.duration = std::chrono::seconds{9};
    const auto report = run(&run_write_load, false);

    PROMTACT_NEEDS_REPORT(report);
    EXPECT_EQ(report->load, (CarriedLoad{0, 150, LoadLimit::untried}));
    EXPECT_EQ(report->checks.front().result, CheckResult::not_run);
    EXPECT_GT(std::get<Histogram>(report->measurements.front().value).count(), 0U);
    EXPECT_TRUE(nothing_is_left());
}

TEST_F(WriteLoadGate, ASharedDiskGetsOnlyTheDefaultRate) {
    judge_patiently();
    options_.disk_user = "etcd has a file locked";
    options_.disk_rests = true;
    options_.profile.load_rate = 1000;
    const auto report = run(&run_write_load, false);

    PROMTACT_NEEDS_REPORT(report);
    EXPECT_THAT(steps_, Each(HasSubstr("150 writes/s")));
    EXPECT_EQ(report->load, (CarriedLoad{150, 1000, LoadLimit::untried}));
    EXPECT_EQ(report->checks.front().result, CheckResult::unknown);
    EXPECT_THAT(report->checks.front().detail, HasSubstr("etcd has a file locked"));
}

TEST_F(WriteLoadGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_write_load, HasSubstr("Write load"));
}

TEST_F(WriteLoadGate, MemoryIsUnsupported) {
    options_.profile.snapshot_directory = "/dev/shm";
    const auto report = run(&run_write_load, false);

    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::unsupported);
}

TEST_F(WriteLoadGate, AStepAnswersEveryWriteAndWritesNoMoreThanAnnounced) {
    judge_patiently();
    auto workload = Workload::open(GateContext(options_, false, {}));
    ASSERT_TRUE(workload);
    const Step step = step_at(default_load_rate, options_);
    ASSERT_EQ(workload->prepare(step).value_or(false), true);
    const auto answers = workload->run(step);
    ASSERT_TRUE(answers);
    ASSERT_TRUE(workload->probe(step));

    EXPECT_EQ(answers->latency().count(), 300U);
    EXPECT_GT(workload->written(), 300 * entry_bytes);
    EXPECT_LE(workload->written(), load_bytes_max({step.rate}));
}

TEST_F(WriteLoadGate, PreparesNoStepBeyondTheLimitOnFileSize) {
    judge_patiently();
    options_.profile.sync_p99_ns = 10 * ms;
    auto workload = Workload::open(GateContext(options_, false, {}));
    ASSERT_TRUE(workload);
    rlimit before{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
    const rlimit tight{1 << 20, before.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &tight), 0);
    const bool small = workload->prepare(step_at(150, options_)).value_or(false);
    const bool medium = workload->prepare(step_at(1000, options_)).value_or(true);
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);

    EXPECT_TRUE(small);
    EXPECT_FALSE(medium);
}

TEST_F(WriteLoadGate, LeavesNothingWhenKilled) {
    PROMTACT_NEEDS_REPORT(run(&run_write_load, false));
    EXPECT_EQ(killed(&run_write_load, 1, [] { arm_kill_point(1); }, [](pid_t) {}), Ended::killed);
    EXPECT_TRUE(nothing_is_left());
}

} // namespace
} // namespace promtact::gates::load_gate
