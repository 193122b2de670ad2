// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A store may have a thread of its own, and reads the entries of a batch while the core appends to
// the same block. The thread sanitizer sees to it that they share nothing else.
#include <cstdint>
#include <thread>

#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>
#include <promtact/raft/entries.hpp>

namespace promtact::raft {
namespace {

TEST(RaftEntriesThreads, WhatWasHandedOverIsReadWhileMoreIsAppended) {
    constexpr std::uint32_t before = 100;
    constexpr std::uint32_t after = 10'000;
    const auto payload = bytes_of("payload");
    // Shared by both threads, which is what is tried.
    const auto block = std::make_shared<EntryBlock>(before + after, (before + after) * 7);
    for (std::uint32_t i = 0; i < before; ++i)
        block->push(1, EntryKind::command, payload);
    const Entries batch(1, block, 0, before);
    std::uint64_t bytes = 0;
    std::thread store([&batch, &bytes] {
        for (int round = 0; round < 100; ++round) {
            const Entries rest = batch.sub(1, batch.size() - 1);
            for (const Entry entry : rest)
                bytes += entry.data.size() * entry.term;
        }
    });
    Entries log = batch;
    for (std::uint32_t i = 0; i < after; ++i)
        ASSERT_TRUE(log.extend(2, EntryKind::command, payload));
    store.join();
    EXPECT_EQ(bytes, std::uint64_t{100} * (before - 1) * payload.size());
    EXPECT_EQ(log.size(), before + after);
}

} // namespace
} // namespace promtact::raft
