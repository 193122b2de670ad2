// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A full disk is freed by the log itself: nothing on the way there may need room, or hold any.
#include <gtest/gtest.h>

#include <promtact/base/crash_images.hpp>

#include "testing/log_driver.hpp"

namespace promtact::wal::testing {
namespace {

using Room = LogCore::Room;

class WalFullDisk : public ::testing::Test {
  protected:
    /// The second life of a log, so that its spares count as used, on a disk where nothing fits.
    void SetUp() override {
        LogDriver first(pool);
        ASSERT_TRUE(first.open());
        ASSERT_NE(first.commit(), 0U);
        first.rest();
        driver = std::make_unique<LogDriver>(pool, first.crash());
        ASSERT_TRUE(driver->open());
        driver->rest();
        driver->memory.set_capacity(0);
    }
    /// Until the reserve is all there is.
    void fill() {
        Errc why = Errc::busy;
        for (int i = 0; i < 500 && why != Errc::no_space; ++i) {
            const Result<Lsn> lsn = driver->log->append(payload_of(1, 3000));
            if (!lsn) why = lsn.error().code;
            driver->pump(3);
        }
        ASSERT_EQ(why, Errc::no_space);
        ASSERT_TRUE(driver->make_durable());
    }
    /// Takes the last spare.
    void take_reserve() {
        const std::size_t segments = driver->log->segments().size();
        while (driver->log->segments().size() == segments) {
            ASSERT_TRUE(driver->log->append(payload_of(2, 9000), {}, Room::reserve));
            driver->pump(3);
        }
        ASSERT_TRUE(driver->make_durable());
    }

    disk::Pool pool{4096};
    std::unique_ptr<LogDriver> driver{};
};

/// Opens on a full disk, releases what it can, and takes records again.
void expect_rescue(disk::Pool& pool, const disk::Image& image, Lsn acknowledged) {
    LogDriver after(pool, image);
    after.memory.set_capacity(0);
    ASSERT_TRUE(after.open()) << after.log->open_error().context;
    ASSERT_GE(after.log->last(), acknowledged);
    const Result<Lsn> mark = after.log->append(payload_of(3), {}, Room::reserve);
    ASSERT_TRUE(mark);
    ASSERT_TRUE(after.make_durable());
    ASSERT_TRUE(after.log->release_prefix(*mark));
    after.pump(100);
    const Lsn lsn = after.commit(3000);
    ASSERT_NE(lsn, 0U) << "released segments have room";
    EXPECT_EQ(after.read(*mark, lsn).size(), lsn - *mark + 1);
    LogDriver last(pool, after.crash());
    ASSERT_TRUE(last.open()) << last.log->open_error().context;
    EXPECT_EQ(last.log->last(), lsn);
}

TEST_F(WalFullDisk, ACrashInTheLastSpareIsNoEnd) {
    ASSERT_NO_FATAL_FAILURE(fill());
    ASSERT_NO_FATAL_FAILURE(take_reserve());
    for (const bool keep_all : {false, true})
        ASSERT_NO_FATAL_FAILURE(expect_rescue(pool, driver->crash(keep_all), driver->log->last()));
}

/// The fence is found, SUPER does not know of it, and nobody asks for the same release again.
TEST_F(WalFullDisk, ACrashBetweenAFenceAndSuperStillReleases) {
    ASSERT_NO_FATAL_FAILURE(fill());
    ASSERT_NO_FATAL_FAILURE(take_reserve());
    const Lsn wanted = driver->log->segments().back().first_lsn;
    std::uint64_t fenced = 0;
    bool checking = false;
    driver->memory.observe([&](MemoryStorage::Moment, const MemoryStorage::Request& request) {
        if (checking || request.kind == IoKind::read) return;
        checking = true;
        LogDriver after(pool, driver->crash(true));
        after.memory.set_capacity(0);
        ASSERT_TRUE(after.open()) << after.log->open_error().context;
        if (after.log->first_live() == wanted) {
            ++fenced;
            after.pump(100);
            EXPECT_EQ(after.log->segments().front().first_lsn, wanted);
            EXPECT_NE(after.commit(3000), 0U) << "released segments have room";
        }
        checking = false;
    });
    ASSERT_TRUE(driver->log->release_prefix(wanted));
    driver->pump(100);
    EXPECT_GT(fenced, 1U);
}

/// At every moment of an opening that clears a torn tail, from every image that a crash may leave.
TEST_F(WalFullDisk, ACrashWhileTheTailIsClearedIsNoEnd) {
    ASSERT_NO_FATAL_FAILURE(fill());
    ASSERT_NO_FATAL_FAILURE(take_reserve());
    const Lsn acknowledged = driver->log->durable();
    for (int i = 0; i < 3; ++i) {
        ASSERT_TRUE(driver->log->append(payload_of(4, 9000), {}, Room::reserve));
        driver->log->pump(driver->now_ns); // submitted, and not synced
    }
    std::uint64_t images = 0;
    std::vector<disk::Image> torn;
    disk::crash_images(
        driver->memory.model(), {.exhaustive_max = 6, .pairs_max = 0, .random = 8},
        [&](const disk::Image& image) { torn.push_back(image); });
    for (const disk::Image& image : torn) {
        LogDriver after(pool, image);
        after.memory.set_capacity(0);
        bool checking = false;
        after.memory.observe([&](MemoryStorage::Moment, const MemoryStorage::Request& request) {
            if (checking || request.kind != IoKind::write) return;
            checking = true;
            disk::crash_images(
                after.memory.model(), {.exhaustive_max = 4, .pairs_max = 0, .random = 8},
                [&](const disk::Image& second) {
                    ++images;
                    ASSERT_NO_FATAL_FAILURE(expect_rescue(pool, second, acknowledged));
                });
            checking = false;
        });
        ASSERT_TRUE(after.open()) << after.log->open_error().context;
    }
    EXPECT_GT(images, 100U);
}

TEST_F(WalFullDisk, ASpareThatDoesNotFitHoldsNoRoom) {
    driver->memory.record_trace(true);
    ASSERT_NO_FATAL_FAILURE(fill());
    std::uint64_t emptied = 0;
    std::uint64_t unlinked = 0;
    for (const auto& event : driver->memory.trace()) {
        if (event.moment != MemoryStorage::Moment::completed) continue;
        if (event.request.kind == IoKind::truncate) ++emptied;
        if (event.request.kind == IoKind::unlink) ++unlinked;
        EXPECT_LE(unlinked, emptied);
    }
    EXPECT_GT(unlinked, 0U);
}

/// The number of a file that could not be made still means the one before it.
TEST_F(WalFullDisk, ASpareThatGetsNoNameEmptiesNoOtherFile) {
    driver->faults.add(
        {.kind = IoKind::create, .count = 100, .fault = StorageFault::fail, .sys_errno = ENOSPC});
    driver->memory.record_trace(true);
    ASSERT_NO_FATAL_FAILURE(fill());
    EXPECT_GT(driver->faults.struck(0), 0U);
    for (const auto& event : driver->memory.trace())
        EXPECT_NE(event.request.kind, IoKind::truncate);
    EXPECT_EQ(driver->read(1, driver->log->last()).size(), driver->log->last());
}

TEST_F(WalFullDisk, NothingOrdinarySharesAFrameOfTheReserve) {
    ASSERT_NO_FATAL_FAILURE(fill());
    ASSERT_NO_FATAL_FAILURE(take_reserve());
    ASSERT_TRUE(driver->log->append(payload_of(5), {}, Room::reserve));
    const Result<Lsn> ordinary = driver->log->append(payload_of(6));
    ASSERT_FALSE(ordinary);
    EXPECT_EQ(ordinary.error().code, Errc::no_space);
}

} // namespace
} // namespace promtact::wal::testing
