// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/host/block_device.hpp>
#include <promtact/base/host/disk_watch.hpp>

#include "bench/fio.hpp"
#include "bench/ladder.hpp"
#include "test_paths.hpp"

namespace promtact::harness::bench {
namespace {

namespace fs = std::filesystem;

const fs::path directory = test_build_path("");
constexpr JobLimits limits{
    .operations_max = 8, .duration = std::chrono::seconds(30), .region_blocks = 512};

TEST(BenchJob, EveryRungOfTheLadderRuns) {
    const auto results =
        run_ladder(storage_ladder(), {.directory = directory, .rounds = 1, .limits = limits});

    if (!results && results.error().code == Errc::unsupported)
        GTEST_SKIP() << "needs " << describe(results.error());
    ASSERT_TRUE(results) << describe(results.error());
    for (const SectionResult& section : *results) {
        for (const RungResult& rung : section.rungs) {
            if (!rung.failure.empty()) {
                // A kernel may lack a ring mode or a flag; nothing else is an excuse.
                EXPECT_NE(rung.failure.find("not supported"), std::string::npos)
                    << rung.job.name << ": " << rung.failure;
                continue;
            }
            EXPECT_EQ(rung.total.operations, 8U) << rung.job.name;
            EXPECT_EQ(rung.total.latency.count(), 8U) << rung.job.name;
        }
    }
}

TEST(BenchJob, FioRunsOnTheFileWithoutAName) {
    auto file = prepare_file(directory, Layout::overwritten, 200);
    if (!file) GTEST_SKIP() << "needs " << describe(file.error());

    const auto figures = run_fio(*file, {.operations = 200});

    if (!figures && figures.error().code == Errc::unsupported)
        GTEST_SKIP() << "needs " << describe(figures.error());
    ASSERT_TRUE(figures) << describe(figures.error());
    EXPECT_EQ(figures->operations, 200U);
    EXPECT_GT(figures->operation_p50(), 0U);
}

TEST(BenchJob, EveryDurableModeOfFioFlushesOncePerWrite) {
    auto file = prepare_file(directory, Layout::overwritten, 200);
    if (!file) GTEST_SKIP() << "needs " << describe(file.error());
    if (!fio_version()) GTEST_SKIP() << "needs fio";
    const auto location = locate(file->fd());
    const auto watch = location ? DiskWatch::below(location->device) : location.error();
    if (!watch || !watch->expects_flushes() || location->device.fua.value_or(true))
        GTEST_SKIP() << "needs a disk that counts flushes and has no FUA";

    for (const FioJob& mode : durable_modes({.operations = 200})) {
        const DiskTraffic before = *watch->read();
        const auto figures = run_fio(*file, mode);
        if (!figures && mode.engine != "psync") continue; // the kernel may lack the interface
        ASSERT_TRUE(figures) << fio_mode(mode) << ": " << describe(figures.error());
        EXPECT_GT(figures->operation_p50(), 0U) << fio_mode(mode);
        EXPECT_GE((*watch->read() - before).flushes, 199U) << fio_mode(mode);
    }
}

TEST(BenchJob, FioSaysWhatItDislikes) {
    auto file = prepare_file(directory, Layout::append, 1); // empty, and fio may not grow it
    if (!file) GTEST_SKIP() << "needs " << describe(file.error());
    if (!fio_version()) GTEST_SKIP() << "needs fio";

    const auto figures = run_fio(*file, {});

    ASSERT_FALSE(figures);
    EXPECT_TRUE(figures.error().code == Errc::io || figures.error().code == Errc::format);
}

} // namespace
} // namespace promtact::harness::bench
