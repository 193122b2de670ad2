// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Opening may choose a new segment, whose header is written only with its first frame. SUPER must
// not vouch for that segment when the log is closed before.
#include <gtest/gtest.h>

#include <promtact/base/crash_images.hpp>

#include "testing/damage.hpp"

namespace promtact::wal::testing {
namespace {

class WalUnwrittenSegment : public ::testing::Test {
  protected:
    disk::Image opened_and_closed(const disk::Image& image, Lsn first_lsn = 1) {
        LogOptions options = small_options();
        options.first_lsn = first_lsn;
        LogDriver driver(pool, image, options);
        EXPECT_TRUE(driver.open()) << driver.log->open_error().context;
        EXPECT_TRUE(driver.close());
        return driver.crash();
    }
    /// Also after an incarnation that only opens and closes the crash image.
    void expect_first_append_survives_every_crash(const disk::Image& start, Lsn next) {
        LogDriver driver(pool, start);
        std::uint64_t headers_lost = 0;
        driver.memory.observe([&](MemoryStorage::Moment, const MemoryStorage::Request&) {
            disk::crash_images(driver.memory.model(), {}, [&](const disk::Image& image) {
                const ScanReport found = scan_image(pool, image);
                ASSERT_NE(found.verdict, Verdict::refuse) << found.text;
                EXPECT_GE(found.end.next_lsn, next);
                if (found.super->highest_opened <= found.end.segment) return;
                ++headers_lost;
                LogDriver later(pool, opened_and_closed(image));
                ASSERT_TRUE(later.open()) << later.log->open_error().context;
                EXPECT_EQ(later.commit(), next);
            });
        });
        ASSERT_TRUE(driver.open());
        EXPECT_EQ(driver.commit(), next);
        EXPECT_GT(headers_lost, 0U);
    }
    /// LSN 1 and 2 in blocks 1 and 2, and the remains of a torn write in block 4.
    disk::Image torn() {
        LogDriver driver(pool);
        EXPECT_TRUE(driver.open());
        driver.rest();
        EXPECT_EQ(driver.commit(), 1U);
        EXPECT_EQ(driver.commit(), 2U);
        EXPECT_EQ(driver.commit(6000), 3U);
        DamagedImage image(pool, driver.crash());
        image.zero(1, 4);
        EXPECT_EQ(scan_image(pool, image.image).verdict, Verdict::prefix);
        return image.image;
    }

    disk::Pool pool{4096};
};

TEST_F(WalUnwrittenSegment, ACreatedLogSurvivesEveryCrashInItsFirstAppend) {
    for (const Lsn first : {Lsn{1}, Lsn{70}}) {
        const disk::Image created = opened_and_closed({}, first);
        EXPECT_TRUE(scan_image(pool, created).super->clean);
        expect_first_append_survives_every_crash(created, first);
    }
}

TEST_F(WalUnwrittenSegment, SoDoesOneWhoseSuperAlreadyNamesTheSegment) {
    DamagedImage image(pool, opened_and_closed({}));
    Super super = *scan_image(pool, image.image).super;
    super.end = {.segment = 1}; // as version 0.2.0 closed an empty log
    DamagedImage::Block slot{};
    encode(super, slot);
    image.write("SUPER", super.generation % super_slots, slot);

    expect_first_append_survives_every_crash(image.image, 1);
}

TEST_F(WalUnwrittenSegment, SoDoesARecoveredLog) {
    expect_first_append_survives_every_crash(opened_and_closed(torn()), 3);
}

TEST_F(WalUnwrittenSegment, ClosingKeepsTheEvidenceOfATornTailAndOfTheEnd) {
    DamagedImage image(pool, opened_and_closed(torn()));
    const ScanReport found = scan_image(pool, image.image);
    EXPECT_EQ(found.verdict, Verdict::prefix);
    EXPECT_FALSE(found.super->clean);

    image.zero(1, 2);
    image.zero(1, 3);

    EXPECT_EQ(scan_image(pool, image.image).refusal, Refusal::corrupt);
}

TEST_F(WalUnwrittenSegment, ALogThatWasClosedAtASealStaysClosed) {
    LogDriver driver(pool);
    ASSERT_TRUE(driver.open());
    for (int i = 0; i < 14; ++i)
        ASSERT_NE(driver.commit(), 0U);
    driver.rest();
    ASSERT_TRUE(driver.log->segments().back().sealed);
    ASSERT_TRUE(driver.close());

    const disk::Image again = opened_and_closed(driver.crash());

    EXPECT_TRUE(scan_image(pool, again).closed);
    expect_first_append_survives_every_crash(again, 15);
}

TEST_F(WalUnwrittenSegment, ALostFirstHeaderIsStillDamageOnceARecordWasAcknowledged) {
    LogDriver driver(pool, opened_and_closed({}));
    ASSERT_TRUE(driver.open());
    ASSERT_EQ(driver.commit(), 1U);
    driver.rest();
    DamagedImage running(pool, driver.crash(true));
    running.zero(1, 0);
    EXPECT_EQ(scan_image(pool, running.image).refusal, Refusal::corrupt);

    ASSERT_TRUE(driver.close());
    DamagedImage closed(pool, driver.crash());
    for (std::size_t block = 0; block < 16; ++block)
        closed.zero(1, block);
    EXPECT_EQ(scan_image(pool, closed.image).refusal, Refusal::corrupt);
}

} // namespace
} // namespace promtact::wal::testing
