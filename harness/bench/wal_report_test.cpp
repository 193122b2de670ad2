// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/gates/record.hpp>

#include "bench/wal_comparison.hpp"

namespace promtact::harness::bench {
namespace {

using ::testing::HasSubstr;

WalComparison comparison_with(PeerVerdict verdict) {
    WalComparison comparison;
    for (const WalJob& job : wal_jobs({.only = AppendStyle::callback})) {
        WalRow row{.job = job, .limits = limits_of(job)};
        row.comparison.verdict = PeerVerdict::pass;
        row.comparison.operations = {.low_ppm = 970'000, .point_ppm = 981'000, .high_ppm = 990'000};
        row.comparison.p50 = row.comparison.operations;
        row.comparison.ours = {{100, 9000}, {110, 9000}, {90, 9000}};
        row.comparison.theirs = {{200, 8000}, {210, 8000}, {190, 8000}};
        row.fio = {
            "io_uring+O_DSYNC", row.comparison, {.records = 64, .elapsed_ns = 1, .syncs = 2}};
        row.fio.last.latency.record(9000);
        comparison.rows.push_back(row);
    }
    comparison.rows.back().comparison.verdict = verdict;
    return comparison;
}

gates::GateRecord record_of(PeerVerdict verdict) {
    Circumstances circumstances;
    circumstances.run.started_at = "2026-11-29T20:48:20Z";
    circumstances.run.commit = std::string(40, 'c');
    circumstances.run.command = {"promtact", "wal", "bench"};
    circumstances.run.build = {"release", "g++ 12.2.0", "-O2", true};
    return wal_record(comparison_with(verdict), "3.33", circumstances);
}

TEST(WalReport, FailsOnlyWhenAnIntervalExcludesItsTarget) {
    EXPECT_EQ(record_of(PeerVerdict::pass).verdict, gates::Verdict::pass);
    const gates::GateRecord open = record_of(PeerVerdict::inconclusive);
    EXPECT_EQ(open.verdict, gates::Verdict::pass);
    EXPECT_THAT(
        open.summary,
        HasSubstr("nor missed: bare_callback_64_x_16384 0.981 [0.970, 0.990] of 0.850"));
    const gates::GateRecord failed = record_of(PeerVerdict::fail);
    EXPECT_EQ(failed.verdict, gates::Verdict::fail);
    EXPECT_THAT(failed.reason, HasSubstr("callback_64_x_16384"));
}

TEST(WalReport, TheSummaryStatesTheTargetsAndKeepsTheBareProgramApartFromOtherStores) {
    WalComparison comparison = comparison_with(PeerVerdict::pass);
    comparison.rows.front().comparison.operations.low_ppm = 890'000;
    comparison.rows.front().comparison.rounds = 4;
    StoreRow store{.store = &store_peers().front(), .writers = 64};
    store.limits = {.operations_ratio_ppm_min = 2'000'000};
    store.comparison = comparison.rows.back().comparison;
    store.comparison.operations = {2'400'000, 2'500'000, 2'600'000};
    comparison.stores.push_back(store);

    const gates::GateRecord record = wal_record(comparison, "3.33", {});

    EXPECT_EQ(
        record.summary,
        "9 of 9 rows have a target against the bare program (0.850 to 0.900) and reach 0.981, 1 "
        "within "
        "noise of "
        "it; 1 of 1 rows have a target against other stores (2.000) and reach 2.500");
    std::vector<std::string> parameters;
    parameters.reserve(record.parameters.size());
    for (const gates::Parameter& parameter : record.parameters)
        parameters.push_back(parameter.name + "=" + gates::parameter_text(parameter));
    EXPECT_THAT(
        parameters,
        ::testing::IsSupersetOf({"bare_callback_1_x_100_rounds=4", "callback_1_x_100_pairs=3"}));
}

TEST(WalReport, IsARecordOfTheSchema) {
    gates::GateRecord record = record_of(PeerVerdict::pass);
    record.host = "host.json#sha256:" + std::string(64, '0');
    const auto text = gates::to_json(record);
    ASSERT_TRUE(text) << text.error().context;
    EXPECT_THAT(*text, HasSubstr("\"callback_8_x_100_ratio_low"));
    EXPECT_THAT(*text, HasSubstr("\"bare_callback_8_x_100_ratio_low"));
    EXPECT_THAT(*text, HasSubstr("\"wal\""));
}

TEST(WalReport, RatiosToFioAreShownNotJudged) {
    WalComparison comparison = comparison_with(PeerVerdict::pass);
    WalRow& row = comparison.rows.front();
    row.fio.comparison.verdict = PeerVerdict::fail;
    row.fio.comparison.operations = {240'000, 250'000, 260'000};
    row.blocking_fio = FioRatio{"psync+O_DSYNC", row.comparison, row.fio.last};
    EXPECT_THAT(wal_text(comparison), HasSubstr("0.250 [0.240, 0.260]"));
    EXPECT_THAT(wal_text(comparison), HasSubstr("psync+O_DSYNC"));
    EXPECT_EQ(wal_record(comparison, "3.33", {}).verdict, gates::Verdict::pass);
}

TEST(WalReport, EveryStyleHasItsRows) {
    EXPECT_EQ(wal_jobs({}).size(), 27U);
    for (const WalJob& job : wal_jobs({.scale = 3})) {
        EXPECT_EQ(limits_of(job).operations_ratio_ppm_min, job.writers == 64 ? 850'000U : 900'000U);
        EXPECT_GT(ceiling_of(job, 640U << 10).write_bytes, job.writers * job.record_bytes);
        EXPECT_GE(job.records, job.writers);
        EXPECT_EQ(job.records % job.writers, 0U) << "each thread appends the same";
    }
}

} // namespace
} // namespace promtact::harness::bench
