// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/choice.hpp>

#include "media_internal.hpp"

namespace promtact::block {
namespace media_test {

using Bytes = std::vector<std::byte>;

Bytes filled(std::size_t size, std::uint64_t value) {
    Bytes bytes(size, static_cast<std::byte>(value));
    return bytes;
}

Bytes read(const Media& media, std::uint64_t offset, std::size_t size) {
    Bytes bytes(size);
    media.read(offset, bytes);
    return bytes;
}

// The reference: for each sector, the values that a cut may leave there.
TEST(PowercutMedia, EachSectorHoldsItsFlushedValueOrALaterPoweredOne) {
    constexpr std::uint64_t sectors = 64;
    for (std::uint64_t seed = 0; seed < 200; ++seed) {
        SCOPED_TRACE(seed);
        const ChoiceStream choice(seed, Purpose::workload, 0);
        const Keep keep = draw_keep(seed);
        Media media;
        std::vector<Bytes> allowed(sectors, filled(1, 0));
        for (std::uint64_t step = 1; step <= 30; ++step) {
            const bool powered = step <= 25;
            if (powered && choice.below({4 * step}, 6) == 0) {
                media.flush();
                for (Bytes& values : allowed)
                    values = {values.back()};
            }
            const std::uint64_t first = choice.below({4 * step + 1}, sectors);
            const std::uint64_t count = choice.between({4 * step + 2}, 1, sectors - first);
            const Bytes bytes = filled(count * 512, step % 5 == 0 ? 0 : step);
            media.write(first * 512, bytes, powered);
            ASSERT_EQ(read(media, first * 512, bytes.size()), bytes);
            for (std::uint64_t i = first; powered && i < first + count; ++i)
                allowed[i].push_back(bytes[0]);
        }
        media.cut(keep, seed);
        for (std::uint64_t i = 0; i < sectors; ++i) {
            const Bytes found = read(media, i * 512, 512);
            ASSERT_EQ(found, Bytes(512, found[0])) << "sector " << i;
            if (keep == Keep::nothing) allowed[i] = {allowed[i].front()};
            if (keep == Keep::everything) allowed[i] = {allowed[i].back()};
            ASSERT_NE(std::count(allowed[i].begin(), allowed[i].end(), found[0]), 0) << i;
        }
    }
}

TEST(PowercutMedia, NeverTearsTheSuperblockOfExt4) {
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        Media media;
        media.write(0, filled(4096, 1), true);
        media.cut(Keep::sectors_512, seed);
        EXPECT_EQ(read(media, 1024, 512), read(media, 1536, 512)) << "seed " << seed;
    }
}

TEST(PowercutMedia, TearsAtItsUnitAndNoFiner) {
    const std::vector<std::pair<Keep, std::size_t>> units{
        {Keep::sectors_512, 512}, {Keep::sectors_4096, 4096}, {Keep::whole_writes, 65536}};
    for (const auto& [keep, unit] : units) {
        std::size_t finest = 65536;
        std::set<std::uint64_t> kept;
        for (std::uint64_t seed = 0; seed < 20; ++seed) {
            Media media;
            media.write(0, filled(65536, 1), true);
            const Cut cut = media.cut(keep, seed);
            const Bytes found = read(media, 0, 65536);
            EXPECT_EQ(cut.kept_bytes, std::count(found.begin(), found.end(), std::byte{1}));
            EXPECT_EQ(cut.torn_writes, cut.kept_bytes % 65536 == 0 ? 0U : 1U);
            kept.insert(cut.kept_bytes);
            for (std::size_t at = 1; at < found.size(); ++at)
                if (found[at] != found[at - 1]) finest = std::min(finest, at & (0 - at));
        }
        EXPECT_EQ(finest, unit);
        EXPECT_GE(kept.size(), 2U);
    }
}

TEST(PowercutMedia, AFullCacheMakesTheOldestWritesDurable) {
    Media media(8192);
    for (std::uint64_t page = 0; page < 3; ++page)
        media.write(page * 4096, filled(4096, 7), true);
    media.write(0, filled(65536, 9), false);
    EXPECT_EQ(media.cut(Keep::nothing, 1).unflushed_bytes, 8192U);
    EXPECT_EQ(read(media, 0, 4096), filled(4096, 7));
    EXPECT_EQ(read(media, 4096, 8192), filled(8192, 0));
}

TEST(PowercutMedia, MemoryFollowsTheDataWritten) {
    Media media;
    media.write(std::uint64_t{1} << 40, filled(4096, 1), true);
    media.write(0, filled(1 << 20, 0), true);
    media.flush();
    EXPECT_LT(media.memory_bytes(), 8192U);
    EXPECT_GE(media.memory_bytes(), 4096U);
}

TEST(PowercutMedia, RemembersTheImageOfTheLastCut) {
    Media media;
    media.write(0, filled(8192, 1), true);
    media.cut(Keep::everything, 1);
    media.write(0, filled(4096, 0), true);
    media.write(4096, filled(8192, 2), true);
    media.flush();
    Bytes image(12288);
    media.each_page_at_cut([&](std::uint64_t offset, std::span<const std::byte> page) {
        std::copy(page.begin(), page.end(), &image[offset]);
    });
    Bytes expected = filled(8192, 1);
    expected.resize(12288);
    EXPECT_EQ(image, expected);
}

TEST(PowercutMedia, AFlippedBitIsReportedUntilItIsOverwritten) {
    Media media;
    EXPECT_FALSE(media.flip_bit(0, 1 << 20, 1));
    Bytes bytes = filled(4096, 3);
    media.write(4096, bytes, true);
    ASSERT_TRUE(media.flip_bit(0, 1 << 20, 1));
    EXPECT_FALSE(media.read(0, bytes));
    EXPECT_TRUE(media.read(4096, bytes));
    EXPECT_EQ(std::count(bytes.begin(), bytes.end(), std::byte{3}), 4095);
    media.write(4096, bytes, true);
    EXPECT_FALSE(media.read(4096, bytes));
}

} // namespace media_test
} // namespace promtact::block
