// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Groups that exceed frame_bytes_max.
#include <bit>
#include <cerrno>

#include <gtest/gtest.h>

#include "testing/held_storage.hpp"
#include "testing/log_driver.hpp"

namespace promtact::wal::testing {
namespace adjacent_frames_test {

LogOptions with_small_frames() {
    LogOptions options = small_options();
    options.frame_bytes_max = 2 * block_bytes;
    return options;
}

TEST(WalAdjacentFrames, TakeOneWriteAndOneSync) {
    disk::Pool pool(4096);
    LogDriver driver(pool, {}, with_small_frames());
    ASSERT_TRUE(driver.open());
    ASSERT_EQ(driver.commit(), 1U);
    driver.rest();
    const LogStats before = driver.log->stats();
    driver.faults.add({.kind = IoKind::write, .after = 1, .sys_errno = EIO});
    ASSERT_EQ(driver.commit(5000, 4), 5U);
    EXPECT_EQ(driver.log->stats().frames, before.frames + 4);
    EXPECT_EQ(driver.log->stats().syncs, before.syncs + 1);
    EXPECT_EQ(driver.read(4, 4), std::vector<std::vector<std::byte>>{payload_of(4, 5000)});
}

TEST(WalAdjacentFrames, AnyPartOfTheWriteRecoversAsAPrefix) {
    disk::Pool pool(4096);
    LogDriver driver(pool, {}, with_small_frames());
    ASSERT_TRUE(driver.open());
    ASSERT_EQ(driver.commit(), 1U);
    driver.pump(100);
    for (Lsn lsn = 2; lsn <= 4; ++lsn)
        ASSERT_EQ(driver.append(payload_of(lsn, 5000)), lsn);
    driver.pump();
    for (unsigned kept = 0; kept < 64; ++kept) { // 3 frames of 2 blocks
        disk::Image image;
        driver.memory.model().crash(
            image, [kept](std::size_t block) { return (kept >> block & 1U) != 0; });
        const ScanReport report = scan_image(pool, image);
        ASSERT_NE(report.verdict, Verdict::refuse) << kept << ": " << report.text;
        EXPECT_EQ(report.end.next_lsn, static_cast<Lsn>(2 + std::countr_one(kept) / 2)) << kept;
    }
}

// Each part is submitted before the next is encoded.
TEST(WalGroupInParts, AnySubsetOfItsBlocksRecoversAsAPrefix) {
    disk::Pool pool(4096);
    LogDriver driver(pool);
    ASSERT_TRUE(driver.open());
    ASSERT_EQ(driver.commit(), 1U);
    driver.pump(100);
    ASSERT_TRUE(driver.close());
    HeldStorage storage(driver.memory);
    LogCore log(storage, driver.options, driver.arena);
    const auto drain = [&] {
        for (int i = 0; i < 200; ++i) {
            log.pump(0);
            if (!storage.held().empty()) storage.answer(0);
        }
    };
    drain();
    ASSERT_TRUE(log.append(payload_of(2)));
    drain();
    const std::uint64_t syncs = log.stats().syncs;
    for (Lsn lsn = 3; lsn <= 6; ++lsn) {
        ASSERT_TRUE(log.append(payload_of(lsn, 5000)));
        log.pump(0);
    }
    ASSERT_EQ(storage.held().size(), 4U);
    for (unsigned kept = 0; kept < 256; ++kept) { // 4 writes of 2 blocks
        disk::Image image;
        driver.memory.model().crash(
            image, [kept](std::size_t block) { return (kept >> block & 1U) != 0; });
        const ScanReport report = scan_image(pool, image);
        ASSERT_NE(report.verdict, Verdict::refuse) << kept << ": " << report.text;
        EXPECT_EQ(report.end.next_lsn, static_cast<Lsn>(3 + std::countr_one(kept) / 2)) << kept;
    }
    EXPECT_EQ(log.durable(), 2U);
    drain();
    EXPECT_EQ(log.durable(), 6U);
    EXPECT_EQ(log.stats().syncs, syncs + 1);
}

} // namespace adjacent_frames_test
} // namespace promtact::wal::testing
