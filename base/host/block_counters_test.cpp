// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <promtact/base/choice.hpp>
#include <promtact/base/host/block_counters.hpp>

#include "fake_system.hpp"

namespace promtact::block_counters_test {

TEST(BlockCounters, CountsWritesAndFlushes) {
    const testing::FakeSystem system;
    system.partition("vda", "vda1", "254:1");
    system.write("sys/devices/vda/stat", "1 2 3 4 50 6 70 8 0 9 10 11 12 13 14 150 16\n");
    system.write("sys/devices/vda/vda1/stat", "0 0 0 0 7 0 0 0 0 0 0 0 0 0 0 0 0\n");

    const auto counters = read_block_counters("vda", system.roots());

    ASSERT_TRUE(counters);
    EXPECT_EQ(counters->writes, 50U);
    EXPECT_EQ(counters->write_bytes, 70U * 512);
    EXPECT_EQ(counters->flushes, 150U);
    EXPECT_EQ(counters->completed(), 1U + 50 + 11 + 150);
    EXPECT_EQ(read_block_counters("vda1", system.roots())->writes, 7U);
}

TEST(BlockCounters, AnOldKernelHasNoFlushCounter) {
    const testing::FakeSystem system;
    system.write("sys/devices/vda/stat", "1 2 3 4 50 6 70 8 0 9 10\n");
    const auto counters = read_block_counters("vda", system.roots());
    ASSERT_TRUE(counters);
    EXPECT_FALSE(counters->flushes.has_value());
}

TEST(BlockCounters, AMissingOrDamagedFileIsAnError) {
    const testing::FakeSystem system;
    EXPECT_EQ(read_block_counters("vda", system.roots()).error().code, Errc::not_found);
    for (const char* text : {"", "1 2 x\n", "1 2 3 4 5 6 7 8 9 10\n"}) {
        system.write("sys/devices/vda/stat", text);
        EXPECT_EQ(read_block_counters("vda", system.roots()).error().code, Errc::format) << text;
    }
}

TEST(BlockCounters, AMultipathNvmeDriveIsTheSumOfItsSeededPaths) {
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        auto draw = [seed, at = 0U]() mutable {
            return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, 0, at++);
        };
        const testing::FakeSystem system;
        const std::string other = "9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n";
        system.disk("nvme1n2", "259:0", 1 << 20);
        system.write("sys/devices/nvme1n2/stat", other);
        for (const char* path : {"nvme1c0n1", "nvme1c0n12", "nvme11c0n2"})
            system.hidden_disk(path, other);
        std::array<std::uint64_t, 17> sums{};
        for (std::uint64_t path = 0; path <= seed % 4; ++path) {
            std::string line;
            for (std::uint64_t& sum : sums) {
                const std::uint64_t count = draw() >> 24;
                line += std::string(1 + draw() % 8, ' ') + std::to_string(count);
                sum += count;
            }
            system.hidden_disk("nvme1c" + std::to_string(7 * path) + "n2", line + "\n");
        }
        const BlockCounters expected{sums[0],  sums[2] * 512, sums[4], sums[6] * 512,
                                     sums[7],  sums[8],       sums[9], sums[11],
                                     sums[14], sums[15],      sums[16]};
        EXPECT_EQ(*read_block_counters("nvme1n2", system.roots()), expected) << seed;
    }
}

TEST(BlockCounters, AMeterReportsAPathThatHasGoneAndThenFollowsTheOthers) {
    const testing::FakeSystem system;
    system.hidden_disk("nvme0c0n1", "0 0 0 0 1 0 0 0 0 0 0\n");
    system.hidden_disk("nvme0c1n1", "0 0 0 0 2 0 0 0 0 0 0\n");
    BlockMeter meter("nvme0n1", system.roots());
    EXPECT_EQ(meter.read()->writes, 3U);

    for (const char* folder : {"/block/nvme0c0n1", "/class/block/nvme0c0n1"})
        std::filesystem::remove_all(system.roots().sys + folder);

    EXPECT_FALSE(meter.read());
    EXPECT_EQ(meter.read()->writes, 2U);
}

} // namespace promtact::block_counters_test
