// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Repair keeps every record up to the first damaged one, and salvage keeps the rest. The oracle
// compares each record's bytes before and after the damage.
#include <gtest/gtest.h>

#include <promtact/base/crash_images.hpp>
#include <promtact/wal/repair.hpp>

#include "testing/export_text.hpp"

namespace promtact::wal::testing {
namespace intact_records_test {

constexpr std::size_t segment_bytes = 8 * block_bytes;

Result<void> follow_advice(Storage& storage) {
    PROMTACT_TRY_ASSIGN(const RepairPlan plan, plan_repair(storage, false));
    return repair(
        storage, plan, {.drop_tail = true, .truncate_at = plan.lost_first, .rewrite = true});
}

class WalIntactRecords : public ::testing::TestWithParam<Layout> {
  protected:
    struct Place {
        std::uint64_t segment = 0;
        std::size_t offset = 0;
        std::size_t bytes = 0;
    };

    /// Three segments of frames with several records each.
    void SetUp() override {
        options.segment_bytes = segment_bytes;
        options.layout = GetParam();
        LogDriver driver(pool, {}, options);
        ASSERT_TRUE(driver.open());
        while (driver.log->segments().size() < 3 || driver.log->segments().back().frames < 2) {
            driver.pump(30);
            ASSERT_NE(driver.commit(payload_bytes, GetParam() == Layout::fixed ? 3 : 6), 0U);
        }
        crashed = driver.crash();
        ASSERT_TRUE(driver.close());
        closed = driver.crash();
        ++options.entropy;
        std::uint64_t segment = 0;
        const auto note = [&](const FrameHeader& frame, std::span<const std::byte> bytes) {
            const std::size_t header = GetParam() == Layout::fixed ? 0 : record_header_bytes;
            RecordCursor cursor(bytes, frame, GetParam());
            for (RecordView record; cursor.next(record);) {
                const auto inside = static_cast<std::size_t>(record.payload.data() - bytes.data());
                places.push_back(
                    {segment, frame.block_no * block_bytes + inside - header,
                     header + payload_bytes});
                payloads.emplace_back(record.payload.begin(), record.payload.end());
            }
        };
        scan_image(
            pool, closed,
            {.on_segment = [&](const SegmentHeader& header) { segment = header.segment; },
             .on_frame = note});
    }
    static std::vector<std::byte> bytes_at(Image& image, const Place& place) {
        std::vector<std::byte> bytes(2 * block_bytes);
        for (const std::size_t i : {0U, 1U}) {
            std::memcpy(
                &bytes[i * block_bytes],
                image.block(place.segment, place.offset / block_bytes + i).data(), block_bytes);
        }
        const auto record = std::span(bytes).subspan(place.offset % block_bytes, place.bytes);
        return {record.begin(), record.end()};
    }
    /// The log opens, holds exactly the first `count` records, and takes more.
    void expect_records(const disk::Image& image, std::size_t count) {
        LogDriver driver(pool, image, options);
        ASSERT_TRUE(driver.open()) << driver.log->open_error().context;
        ASSERT_EQ(driver.log->last(), count);
        std::size_t equal = 0;
        const auto compare = [&](const FrameHeader& frame, std::span<const std::byte> bytes) {
            RecordCursor cursor(bytes, frame, GetParam());
            for (RecordView record; cursor.next(record) && record.lsn <= count;) {
                equal +=
                    std::memcmp(
                        record.payload.data(), payloads[record.lsn - 1].data(), payload_bytes) == 0
                        ? 1
                        : 0;
            }
        };
        EXPECT_EQ(driver.commit(payload_bytes), count + 1);
        const ScanReport report = scan_image(pool, driver.crash(), {.on_frame = compare});
        EXPECT_NE(report.verdict, Verdict::refuse) << report.text;
        EXPECT_EQ(report.end.next_lsn, count + 2);
        EXPECT_EQ(equal, count);
    }
    void expect_nothing_intact_is_lost(Image& image) {
        Image before(pool, closed);
        std::size_t intact = 0;
        std::size_t prefix = 0;
        for (std::size_t i = 0; i < places.size(); ++i) {
            if (bytes_at(image, places[i]) == bytes_at(before, places[i])) ++intact;
            if (intact == i + 1) prefix = intact;
        }
        EXPECT_EQ(export_image(pool, image.image, true).tally->records, intact);
        if (prefix == 0) return;
        MemoryStorage memory(pool, image.image, {});
        const Result<void> repaired = follow_advice(memory);
        ASSERT_TRUE(repaired) << repaired.error().context;
        expect_records(memory.model().durable(), prefix);
    }

    disk::Pool pool{4096};
    LogOptions options = small_options();
    std::size_t payload_bytes = GetParam() == Layout::fixed ? record_bytes : 900;
    disk::Image closed{};
    disk::Image crashed{};
    std::vector<Place> places{};
    std::vector<std::vector<std::byte>> payloads{};
};

TEST_P(WalIntactRecords, SurviveAFlippedBitOrAZeroedBlockAnywhere) {
    for (std::uint64_t segment = 1; segment <= 3; ++segment) {
        for (std::size_t block = 0; block < segment_bytes / block_bytes; ++block) {
            // A header, a record's length, a payload, padding; 0 stands for the whole block.
            for (const std::size_t byte : {0U, 9U, 129U, 300U, 4090U}) {
                SCOPED_TRACE(::testing::Message() << segment << " " << block << " " << byte);
                Image image(pool, closed);
                image.flip(segment, block, byte);
                if (byte == 0) image.zero(segment, block);
                expect_nothing_intact_is_lost(image);
            }
        }
    }
}

TEST_P(WalIntactRecords, SurviveAFileCutAnywhere) {
    for (const std::uint64_t segment : {2U, 3U}) {
        for (std::size_t size = 0; size < segment_bytes;
             size += size % block_bytes == 0 ? 1300 : 2796) {
            SCOPED_TRACE(::testing::Message() << segment << " " << size);
            for (const disk::Image& start : {closed, crashed}) {
                Image image(pool, start);
                image.segment(segment).set_size(size, pool);
                const ScanReport report = scan_image(pool, image.image);
                EXPECT_TRUE(
                    report.verdict == Verdict::refuse || report.end.next_lsn > places.size())
                    << "a loss is never silent";
                expect_nothing_intact_is_lost(image);
            }
        }
    }
}

TEST_P(WalIntactRecords, FilesThatLostOnlyUnusedBytesNeedNoRepair) {
    for (const disk::Image& start : {closed, crashed}) {
        Image image(pool, start);
        for (std::uint64_t segment = 1; segment <= 4; ++segment)
            image.segment(segment).set_size(segment_bytes - 10, pool);
        EXPECT_TRUE(scan_image(pool, image.image).undersize);
        expect_records(image.image, places.size());
        LogDriver driver(pool, image.image, options);
        ASSERT_TRUE(driver.open());
        EXPECT_EQ(driver.read(1, places.size()), payloads);
    }
}

TEST_P(WalIntactRecords, SurviveSwappedFileNames) {
    Image image(pool, closed);
    std::swap(image.segment(1), image.segment(2));
    MemoryStorage memory(pool, image.image, {});
    ASSERT_TRUE(follow_advice(memory));
    expect_records(memory.model().durable(), places.size());
}

TEST_P(WalIntactRecords, SurviveACrashDuringTheRepair) {
    const std::size_t kept = places.size() / 2 / 6 * 6 + 1;
    for (const bool header_too : {false, true}) { // a cut, and a rewrite
        Image image(pool, closed);
        const Place& lost = places[kept];
        image.flip(lost.segment, lost.offset / block_bytes, lost.offset % block_bytes + 30);
        if (header_too) image.flip(1, 0, 40);
        MemoryStorage memory(pool, image.image, {});
        std::set<std::uint64_t> seen;
        const auto check = [&](const disk::Image& left) {
            if (!seen.insert(disk::ImageHasher{}(left, pool).low).second) return;
            const ScanReport report = scan_image(pool, left);
            EXPECT_TRUE(report.verdict == Verdict::refuse || report.end.next_lsn == kept + 1);
            MemoryStorage again(pool, left, {});
            ASSERT_TRUE(repair(again, *plan_repair(again, false), {.truncate_at = kept + 1}));
            expect_records(again.model().durable(), kept);
        };
        memory.observe([&](MemoryStorage::Moment, const MemoryStorage::Request& request) {
            if (request.kind == IoKind::sync_dir) {
                disk::crash_images(
                    memory.model(), {.exhaustive_max = 3, .pairs_max = 0, .random = 4}, check);
            }
        });
        ASSERT_TRUE(follow_advice(memory));
        EXPECT_GT(seen.size(), 10U);
    }
}

TEST_P(WalIntactRecords, ARewriteKeepsTheNoteAndClaimsNoCleanClose) {
    Image image(pool, closed);
    image.edit_super([](std::size_t, Super& super) { super.note = {1, 2, 3, 4}; });
    image.flip(2, 0, 40);
    MemoryStorage memory(pool, image.image, {});
    ASSERT_TRUE(follow_advice(memory));
    const ScanReport report = scan_image(pool, memory.model().durable());
    EXPECT_EQ(report.super->note, (LogNote{1, 2, 3, 4}));
    EXPECT_FALSE(report.super->clean);
    EXPECT_EQ(report.super->end, report.end);
}

TEST_P(WalIntactRecords, ARewriteWithoutSpaceChangesNothing) {
    Image image(pool, closed);
    image.flip(2, 0, 40);
    MemoryStorage memory(pool, image.image, {.capacity_bytes = 6 * segment_bytes});
    const Result<void> repaired = follow_advice(memory);
    ASSERT_FALSE(repaired);
    EXPECT_EQ(repaired.error().code, Errc::no_space);
    disk::ImageHasher hash;
    EXPECT_EQ(hash(memory.model().durable(), pool), hash(image.image, pool));
}

INSTANTIATE_TEST_SUITE_P(
    Layouts, WalIntactRecords, ::testing::Values(Layout::variable, Layout::fixed),
    [](const auto& row) { return row.param == Layout::fixed ? "fixed" : "variable"; });

TEST(WalTornRecords, NeverReplaceThoseThatTookTheirLsns) {
    disk::Pool pool(4096);
    LogDriver first(pool);
    ASSERT_TRUE(first.open());
    ASSERT_EQ(first.commit(), 1U);
    ASSERT_EQ(first.commit(900, 6), 7U);
    Image torn(pool, first.crash());
    torn.zero(1, 3); // records 2 to 5 are still readable
    LogDriver second(pool, torn.image);
    ASSERT_TRUE(second.open());
    ASSERT_EQ(second.commit(50, 6), 7U);
    ASSERT_TRUE(second.close());

    Image image(pool, second.crash());
    image.flip(2, 0, 40);
    EXPECT_EQ(export_image(pool, image.image, true).text, export_image(pool, second.crash()).text);
    image.remove(segment_name(2));
    MemoryStorage memory(pool, image.image, {});
    EXPECT_EQ(plan_repair(memory, false)->lost_first, 2U);

    // Had the first writer finished its frame after all, both would have acknowledged LSN 2.
    Image forked(pool, second.crash());
    EXPECT_EQ(export_image(pool, forked.image, true).tally->conflicts, 0U);
    forked.segment(1) = Image(pool, first.crash()).segment(1);
    EXPECT_EQ(export_image(pool, forked.image, true).tally->conflicts, 1U);
}

} // namespace intact_records_test
} // namespace promtact::wal::testing
