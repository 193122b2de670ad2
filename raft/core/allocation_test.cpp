// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Heartbeats and steady replication take no memory beyond the payload. Counted by an operator new
// of this program's own.
#include <array>
#include <cstdlib>
#include <memory>
#include <new>

#include <gtest/gtest.h>

#include <promtact/raft/testing/instant_group.hpp>

namespace {
std::size_t allocations = 0;

void* take(std::size_t bytes) {
    ++allocations;
    void* at = std::malloc(bytes);
    if (at == nullptr) std::abort();
    return at;
}
} // namespace

void* operator new(std::size_t bytes) {
    return take(bytes);
}
void* operator new[](std::size_t bytes) {
    return take(bytes);
}
void operator delete(void* at) noexcept {
    std::free(at);
}
void operator delete[](void* at) noexcept {
    std::free(at);
}
void operator delete(void* at, std::size_t) noexcept {
    std::free(at);
}
void operator delete[](void* at, std::size_t) noexcept {
    std::free(at);
}

namespace promtact::raft {
namespace {

testing::InstantGroup three() {
    Options options;
    options.trailing_entries = 100;
    return testing::InstantGroup(3, options);
}

TEST(RaftAllocations, HeartbeatsTakeNone) {
    testing::InstantGroup group = three();
    ASSERT_EQ(group.leader().role(), Role::leader);
    for (int i = 0; i < 10; ++i) {
        group.leader().tick(2);
        group.settle();
    }
    const std::size_t before = allocations;
    group.steps = 0;
    for (int i = 0; i < 10'000; ++i) {
        group.leader().tick(2);
        group.settle();
    }
    const std::size_t taken = allocations - before;
    EXPECT_EQ(group.steps, 40'000U);
    EXPECT_EQ(taken, 0U);
    // The counter counts.
    const auto some = std::make_unique<std::array<char, 100>>();
    EXPECT_GT(allocations, before + taken) << some->size();
}

TEST(RaftAllocations, ReplicationTakesOnlyBlocksOfPayload) {
    testing::InstantGroup group = three();
    const std::array<std::byte, 128> command{};
    const auto round = [&] {
        for (int i = 0; i < 64; ++i)
            ASSERT_TRUE(group.leader().propose(command).accepted());
        group.settle();
    };
    for (int i = 0; i < 100; ++i)
        round();
    const std::size_t before = allocations;
    group.steps = 0;
    for (int i = 0; i < 1000; ++i)
        round();
    const std::size_t taken = allocations - before;
    // 64,000 entries of 128 bytes in blocks of 64 KiB: three pieces of memory for each block, and
    // the lists of blocks of three members, which double now and then.
    const std::size_t blocks = 64'000 / 512 + 1;
    EXPECT_LE(taken, 3 * blocks + 3 * 12 + 3 * blocks);
    EXPECT_EQ(group.steps, 6'000U); // append, answer and commit, for two followers
    EXPECT_LT(taken * 6, group.steps);
    EXPECT_EQ(group.leader().commit(), 1 + 64U * 1100);
}

} // namespace
} // namespace promtact::raft
