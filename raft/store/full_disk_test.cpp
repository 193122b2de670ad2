// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a full disk stops goes on when a snapshot has made room, whatever it was.
#include <promtact/base/crash_images.hpp>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace full_disk_test {

using namespace test_support;
using State = WalStore::State;

class RaftStoreFullDisk : public ::testing::Test {
  protected:
    /// One entry a batch, until one is not proven. Returns the last that was.
    raft::Index fill(Bench& bench, raft::Index last, std::size_t bytes) {
        for (;; ++last) {
            EXPECT_TRUE(bench.store->begin(batches.entries(1, last + 1, 1, bytes)));
            bench.settle();
            if (bench.proven() == 0) return last;
        }
    }
    /// With as much more room as the snapshot needs; a segment is larger.
    static void rescue(Bench& bench, raft::Index last) {
        std::uint64_t capacity = 0;
        while (!snapshot_at(*bench.store, meta_of(last, 1, 10)) && capacity < 1U << 30)
            bench.memory.set_capacity(capacity += 4096);
        bench.store->release(last);
        for (int i = 0; i < 5; ++i) {
            bench.now_ns += 2'000'000'000;
            bench.settle();
        }
    }

    disk::Pool pool{4096};
    Batches batches;
};

/// Of which the head was written and the rest was not.
TEST_F(RaftStoreFullDisk, AnEntryThatItCutOffIsRescued) {
    for (raft::Index before = 20; before < 40; ++before) { // that many fill the segment differently
        SCOPED_TRACE(before);
        batches = {};
        Bench bench(pool);
        ASSERT_TRUE(bench.open()) << bench.why();
        for (raft::Index last = 0; last < before; ++last)
            ASSERT_TRUE(bench.commit(batches.entries(1, last + 1, 1, 3000)));
        bench.memory.set_capacity(0);
        const raft::Index last = fill(bench, before, 40'000);
        ASSERT_NO_FATAL_FAILURE(rescue(bench, last));
        ASSERT_GT(bench.proven(), 0U);
        ASSERT_TRUE(bench.open()) << bench.why();
        EXPECT_EQ(bench.recovered.entries.back().last(), last + 1);
        EXPECT_EQ(
            map_of(bench.recovered.entries).at(last + 1).data,
            Batches::payload(1, last + 1, 40'000));
    }
}

TEST_F(RaftStoreFullDisk, TheOnlySegmentIsLetGo) {
    const StoreOptions options = small_options();
    for (const std::size_t bytes : {100U, 3000U, 12'000U, 40'000U}) {
        SCOPED_TRACE(bytes);
        batches = {};
        Bench bench(pool);
        bench.memory.set_capacity(3 * options.log.segment_bytes); // SUPER and snapshots take one
        ASSERT_TRUE(bench.open()) << bench.why();
        const raft::Index last = fill(bench, 0, bytes);
        ASSERT_EQ(bench.store->log().segments().size(), 1U);
        ASSERT_TRUE(snapshot_at(*bench.store, meta_of(last, 1, 10)));
        bench.store->release(last);
        bench.settle();
        ASSERT_GT(bench.proven(), 0U);
        ASSERT_TRUE(bench.open()) << bench.why();
        EXPECT_EQ(bench.recovered.entries.back().last(), last + 1);
    }
}

/// The core keeps some for followers; it may not even ask for a release.
TEST_F(RaftStoreFullDisk, TrailingEntriesDoNotKeepItFull) {
    for (const raft::Index trailing : {2U, 1024U}) {
        SCOPED_TRACE(trailing);
        batches = {};
        Bench bench(pool);
        bench.memory.set_capacity(3 * small_options().log.segment_bytes);
        ASSERT_TRUE(bench.open()) << bench.why();
        const raft::Index last = fill(bench, 0, 3000);
        ASSERT_TRUE(snapshot_at(*bench.store, meta_of(last, 1, 10)));
        if (last > trailing) bench.store->release(last - trailing);
        bench.settle();
        EXPECT_GT(bench.proven(), 0U);
        ASSERT_TRUE(bench.open()) << bench.why();
        EXPECT_EQ(bench.recovered.entries.back().last(), last + 1);
    }
}

/// At every moment of a release, from every image that a crash may leave, and still nothing fits.
TEST_F(RaftStoreFullDisk, ACrashWhileItIsFreedIsNoEnd) {
    Bench bench(pool);
    ASSERT_TRUE(bench.open()) << bench.why();
    bench.settle();
    ASSERT_TRUE(bench.open()) << bench.why(); // now its spares count as used
    bench.memory.set_capacity(0);
    const raft::Index last = fill(bench, 0, 3000);
    std::uint64_t images = 0;
    bool checking = false;
    bench.memory.observe([&](wal::MemoryStorage::Moment, const auto& request) {
        if (checking || request.kind == IoKind::read) return;
        if (bench.store->snapshots().newest().index < last) return;
        checking = true;
        const disk::CrashOptions few{.exhaustive_max = 4, .pairs_max = 0, .random = 8};
        disk::crash_images(bench.memory.model(), few, [&](const disk::Image& image) {
            ++images;
            Bench after(pool, image);
            after.memory.set_capacity(0);
            ASSERT_TRUE(after.open()) << after.why();
            after.store->release(last);
            after.settle();
            Batches next;
            EXPECT_TRUE(after.commit(next.entries(1, last + 2, 1, 3000))) << after.why();
        });
        checking = false;
    });
    ASSERT_NO_FATAL_FAILURE(rescue(bench, last));
    EXPECT_GT(bench.proven(), 0U);
    EXPECT_GT(images, 20U);
}

/// The store keeps the reader of a receiver that has got all.
TEST_F(RaftStoreFullDisk, ASnapshotThatWasSentAndReplacedGivesItsSpaceBack) {
    Bench bench(pool);
    ASSERT_TRUE(bench.open()) << bench.why();
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 10)));
    const raft::SnapshotMeta sent = meta_of(1, 1, 4096);
    ASSERT_TRUE(snapshot_at(*bench.store, sent));
    raft::Message message{.type = raft::MessageType::snapshot, .from = 1, .to = 2};
    message.chunk = std::make_shared<const raft::SnapshotChunk>(
        raft::SnapshotChunk{.meta = sent, .offset = 0, .length = 4096});
    ASSERT_TRUE(bench.store->snapshots().fill(message));
    bench.memory.record_trace(true);
    for (raft::Index index = 2; index <= 4; ++index)
        ASSERT_TRUE(snapshot_at(*bench.store, meta_of(index, 1, 4096)));
    std::uint64_t emptied = 0;
    std::uint64_t unlinked = 0;
    for (const auto& event : bench.memory.trace()) {
        if (event.moment != wal::MemoryStorage::Moment::completed) continue;
        if (event.request.kind == IoKind::truncate) ++emptied;
        if (event.request.kind == IoKind::unlink) ++unlinked;
    }
    EXPECT_GE(unlinked, 2U);
    EXPECT_EQ(emptied, unlinked);
}

TEST_F(RaftStoreFullDisk, ACloseDoesNotWaitForRoom) {
    Bench bench(pool);
    ASSERT_TRUE(bench.open()) << bench.why();
    bench.settle();
    bench.memory.set_capacity(0);
    const raft::Index last = fill(bench, 0, 3000);
    bench.store->close();
    bench.settle();
    ASSERT_EQ(bench.store->state(), State::failed);
    EXPECT_EQ(bench.store->error().code, Errc::no_space);
    ASSERT_TRUE(bench.open()) << bench.why();
    EXPECT_EQ(bench.recovered.entries.back().last(), last);
}

} // namespace full_disk_test
} // namespace promtact::raft_store
