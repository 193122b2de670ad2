// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "record_slot_internal.hpp"
#include "testing/log_driver.hpp"

namespace promtact::wal {
namespace record_slot_test {

TEST(WalShortCrc, EqualsTheTableVersionAtEveryLength) {
    const std::vector<std::byte> all = testing::payload_of(1, 400);
    for (std::size_t length = 12; length <= all.size(); ++length) {
        const auto bytes = std::span(all).first(length);
        ShortCrc crc;
        crc.add(load_le<std::uint64_t>(bytes, 0)).add(load_le<std::uint32_t>(bytes, 8));
        EXPECT_EQ(crc.finish(bytes.subspan(12)), crc32c_extend_table(0, bytes)) << length;
    }
}

void expect_intact(std::span<const std::byte> buffer) {
    FrameHeader header;
    const auto first = buffer.first<block_bytes>();
    ASSERT_EQ(decode_frame(first, Layout::variable, header), BlockContent::valid);
    for (std::uint32_t i = 0; i < header.blocks; ++i) {
        const auto block = buffer.subspan(i * block_bytes, block_bytes);
        ASSERT_TRUE(frame_block_matches(first, header, Layout::variable, i, block)) << i;
    }
    EXPECT_STREQ(
        check_body(buffer.first(header.blocks * block_bytes), header, Layout::variable), nullptr);
}

// The frames differ in size, so the table grows and shrinks after blocks have been summed.
TEST(WalRecordSlot, FilledInAnyOrderGivesTheFrameOfPlainAppends) {
    const auto seed = static_cast<unsigned>(GTEST_FLAG_GET(random_seed));
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    std::mt19937 random(seed);
    const std::vector<std::byte> source = testing::payload_of(1, 21'000);
    std::vector<std::byte> expected(80 * block_bytes, std::byte{0xff});
    std::vector<std::byte> buffer = expected;
    FrameBuilder plain;
    FrameBuilder builder;
    std::vector<std::pair<RecordSlot, std::span<const std::byte>>> slots;
    const auto fill_all = [&] {
        std::shuffle(slots.begin(), slots.end(), random);
        for (const auto& [slot, payload] : std::exchange(slots, {})) {
            slot.fill(payload, {1, 2, 3});
            slot.checksum_blocks();
        }
    };
    for (Lsn frame = 1; frame <= 40; ++frame) {
        plain.start(expected, Layout::variable, frame);
        builder.start(buffer, Layout::variable, frame);
        for (auto left = 1 + random() % 40; left > 0; --left) {
            const auto payload = std::span(source).subspan(left, random() % 20'000);
            const bool fits = plain.append(payload, {1, 2, 3});
            if (RecordSlot::fits(builder, payload.size())) {
                slots.emplace_back(RecordSlot(builder, payload.size()), payload);
                continue;
            }
            fill_all();
            ASSERT_EQ(builder.append(payload, {1, 2, 3}), fits);
        }
        fill_all();
        ASSERT_EQ(builder.finish({}).chain, plain.finish({}).chain);
        expect_intact(buffer);
    }
}

TEST(WalRecordSlot, AFinishedFrameCanGrowAndBeFinishedAgain) {
    std::vector<std::byte> buffer(20 * block_bytes);
    FrameBuilder builder;
    builder.start(buffer, Layout::variable, 1);
    for (Lsn lsn = 1; lsn <= 25; ++lsn) {
        ASSERT_TRUE(builder.append(testing::payload_of(lsn, 3000), {}));
        builder.finish({});
        expect_intact(buffer);
    }
}

// The payload lies where the record's header goes, so it changes just after it has been copied.
TEST(WalRecordSlot, APayloadThatChangesDuringItsAppendGivesAnIntactRecord) {
    std::vector<std::byte> buffer(block_bytes);
    FrameBuilder builder;
    builder.start(buffer, Layout::variable, 1);
    const auto record = std::span(buffer).subspan(frame_header_bytes + table_bytes_for(1));
    const auto payload = record.first(record_header_bytes);
    ASSERT_TRUE(builder.append(payload, {1, 2, 3}));
    ASSERT_FALSE(std::ranges::equal(payload, record.subspan(record_header_bytes, payload.size())));
    builder.finish({});
    expect_intact(buffer);
}

} // namespace record_slot_test
} // namespace promtact::wal
