// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Large records, which are copied without the lock, and large groups from callbacks.
#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <future>
#include <thread>
#include <vector>

#include <sys/resource.h>

#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/wal/log.hpp>

#include "shell_copies_internal.hpp"
#include "temporary_directory.hpp"
#include "testing/log_driver.hpp"

namespace promtact::wal {
namespace shell_large_kernel_test {

TEST(WalCopies, WaitReturnsAfterTheLastEnd) {
    Copies copies;
    for (int round = 0; round < 50; ++round) {
        std::array<int, 3> copied{};
        std::vector<std::jthread> threads;
        for (int& place : copied) {
            copies.begin();
            threads.emplace_back([&copies, &place] {
                place = 1;
                copies.end();
            });
        }
        copies.wait();
        ASSERT_EQ(copied, (std::array{1, 1, 1}));
    }
}

class WalLarge : public ::testing::TestWithParam<Engine> {
  protected:
    static constexpr std::uint32_t group = 32;

    void SetUp() override {
        config.log.watermark_delay_ns = 3'600'000'000'000;
        auto opened = Log::open(where.path(), config);
        if (!opened &&
            (opened.error().code == Errc::unsupported || opened.error().code == Errc::denied))
            GTEST_SKIP() << opened.error().context;
        ASSERT_TRUE(opened) << describe(opened.error());
        log = std::move(*opened);
    }

    /// A record's schema is its id.
    std::span<const std::byte> payload(std::uint32_t id) const {
        return std::span(source).subspan(id % 251, kib_of(id) * 1024 + id % 13);
    }

    /// Appends one group from a single callback, and a second from the callbacks of the first.
    /// `between` runs before the second.
    void append_two_groups(const std::function<void()>& between) {
        std::uint32_t pending = 1;
        Log::Callback next = [&](Lsn lsn, Log::Outcome outcome) {
            outcomes.push_back(outcome);
            EXPECT_EQ(lsn, outcomes.size());
            if (lsn == 2) between();
            const std::uint32_t count = lsn == 1 ? group : lsn <= 1 + group ? 1 : 0;
            for (std::uint32_t i = 0; i < count; ++i) {
                const auto id = static_cast<std::uint32_t>(log->last());
                pending += log->append(payload(id), {.schema = id}, next) ? 1 : 0;
            }
            if (--pending == 0) answered.set_value();
        };
        const auto end = answered.get_future();
        ASSERT_TRUE(log->append_for(payload(0), {}, next, std::chrono::seconds(60)));
        end.wait();
    }

    std::uint64_t intact_after_reopening() {
        log.reset();
        const auto opened = Log::open(where.path(), config);
        std::uint64_t intact = 0;
        const auto count = [&](const RecordView& record) {
            intact += text_of(record.payload) == text_of(payload(record.tag.schema)) ? 1 : 0;
        };
        EXPECT_TRUE(opened && (*opened)->read(1, (*opened)->durable(), count));
        return intact;
    }

    const std::vector<std::byte> source = testing::payload_of(1, 210'000);
    std::function<std::uint32_t(std::uint32_t)> kib_of = [](std::uint32_t) { return 16U; };
    test_support::TemporaryDirectory where;
    LogConfig config{
        .log = {.open = LogOptions::Open::either, .segment_bytes = 2U << 20}, .only = GetParam()};
    std::vector<Log::Outcome> outcomes;
    std::promise<void> answered;
    std::unique_ptr<Log> log;
};

TEST_P(WalLarge, AGroupFromCallbacksTakesOneFrameAndOneSync) {
    LogStats before;
    append_two_groups([&] { before = log->stats(); });
    EXPECT_EQ(log->stats().frames, before.frames + 1);
    EXPECT_EQ(log->stats().syncs, before.syncs + 1);
    EXPECT_EQ(outcomes, std::vector(1 + 2 * group, Log::Outcome::durable));
    EXPECT_EQ(intact_after_reopening(), 1 + 2 * group);
}

TEST_P(WalLarge, AShortWriteLeavesItsWholeGroupUnacknowledged) {
    rlimit before{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    append_two_groups([&] {
        const rlimit half{log->stats().bytes_written + 66 * block_bytes, before.rlim_max};
        ::setrlimit(RLIMIT_FSIZE, &half);
    });
    const bool closed = log->close().has_value();
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
    static_cast<void>(std::signal(SIGXFSZ, handler));
    EXPECT_FALSE(closed);
    EXPECT_EQ(std::ranges::count(outcomes, Log::Outcome::durable), 1 + group);
    EXPECT_EQ(outcomes.size(), 1 + 2 * group);
    EXPECT_EQ(std::ranges::count(outcomes, Log::Outcome::indeterminate), group);
    EXPECT_GE(intact_after_reopening(), 1 + group);
}

// Frames move, fill, rotate and are closed while other threads copy into them.
TEST_P(WalLarge, RecordsOfManyThreadsAreIntactAfterAClose) {
    std::atomic<std::uint32_t> ids{0};
    std::atomic<std::uint64_t> acknowledged{0};
    std::vector<std::jthread> threads(24);
    for (std::jthread& thread : threads) {
        thread = std::jthread([&] {
            for (std::uint32_t id = ++ids; log->append_durable(payload(id), {.schema = id});
                 id = ++ids)
                EXPECT_TRUE(++acknowledged != 600 || log->close());
        });
    }
    threads.clear();
    EXPECT_GE(acknowledged, 600U);
    EXPECT_EQ(intact_after_reopening(), acknowledged);
}

class WalRoom : public WalLarge {
  protected:
    WalRoom() { config.log.segment_bytes = LogOptions{}.segment_bytes; }
};

TEST_P(WalRoom, AGroupThatEndsInLargeRecordsFitsAgain) {
    kib_of = [](std::uint32_t id) { return id > 0 && (id - 1) % group >= 24 ? 200U : 16U; };
    append_two_groups([] {});
    EXPECT_EQ(outcomes, std::vector(1 + 2 * group, Log::Outcome::durable));
    EXPECT_EQ(intact_after_reopening(), 1 + 2 * group);
}

INSTANTIATE_TEST_SUITE_P(
    Engines, WalRoom, ::testing::Values(Engine::inline_sync, Engine::ring_sync),
    [](const auto& engine) { return std::string(to_string(engine.param)); });
INSTANTIATE_TEST_SUITE_P(
    Engines, WalLarge, ::testing::Values(Engine::inline_sync, Engine::ring_sync),
    [](const auto& engine) { return std::string(to_string(engine.param)); });

} // namespace shell_large_kernel_test
} // namespace promtact::wal
