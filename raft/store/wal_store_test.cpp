// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <numeric>

#include <gmock/gmock.h>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace wal_store_test {

using namespace test_support;
using ::testing::HasSubstr;
using State = WalStore::State;

class RaftWalStore : public ::testing::Test {
  protected:
    void reopen(Bench& bench) { ASSERT_TRUE(bench.open()) << bench.why(); }
    /// Opens, and everything up to a point is there.
    void begin(Bench& bench) { reopen(bench); }

    disk::Pool pool{4096};
    Batches batches{};
};

TEST_F(RaftWalStore, ANewMemberBeginsWithItsClustersConfiguration) {
    Bench bench(pool);
    reopen(bench);
    EXPECT_EQ(bench.recovered.snapshot, raft::SnapshotMeta{.configuration = bench.options.first});
    EXPECT_EQ(bench.recovered.hard, raft::HardState{});
    EXPECT_TRUE(bench.recovered.entries.empty());
    EXPECT_EQ(bench.store->incarnation(), 1U);
}

TEST_F(RaftWalStore, WhoJoinsBeginsWithNothing) {
    StoreOptions options = small_options(9);
    options.first = {};
    Bench bench(pool, {}, options);
    reopen(bench);
    EXPECT_EQ(bench.recovered.snapshot, raft::SnapshotMeta{});
}

TEST_F(RaftWalStore, GivesBackWhatItProved) {
    Bench bench(pool);
    reopen(bench);
    batches.commit = 3;
    const raft::Output output = batches.entries(2, 1, 5);
    ASSERT_TRUE(bench.commit(output)) << bench.why();
    reopen(bench);
    EXPECT_EQ(bench.recovered.hard, (raft::HardState{2, 1, 3}));
    EXPECT_EQ(map_of(bench.recovered.entries), map_of(output.entries));
    EXPECT_TRUE(raft::Core::open({.id = 1}, bench.recovered));
}

TEST_F(RaftWalStore, ProvesBatchesInOrderAndOnlyWhenTheyAreDurable) {
    Bench bench(pool);
    reopen(bench);
    for (raft::Index index = 1; index <= 4; ++index)
        ASSERT_TRUE(bench.store->begin(batches.entries(1, index, 1)));
    EXPECT_EQ(bench.proven(), 0U) << "nothing has been written yet";
    bench.settle();
    EXPECT_EQ(bench.proven(), 4U);
    EXPECT_EQ(bench.proven(), 0U) << "said once";
}

TEST_F(RaftWalStore, TheIncarnationRisesAtEachStart) {
    Bench bench(pool);
    for (std::uint32_t life = 1; life <= 5; ++life) {
        reopen(bench);
        EXPECT_EQ(bench.store->incarnation(), life);
    }
}

TEST_F(RaftWalStore, AnEntryMayBeLongerThanARecordOfTheLog) {
    Bench bench(pool);
    reopen(bench);
    const raft::Output output = batches.entries(1, 1, 3, 50'000);
    ASSERT_GT(50'000U, bench.store->log().record_bytes_max());
    ASSERT_TRUE(bench.commit(output)) << bench.why();
    ASSERT_TRUE(bench.commit(batches.entries(1, 4, 1)));
    reopen(bench);
    EXPECT_EQ(terms_of(bench.recovered.entries), "1:1 2:1 3:1 4:1");
    EXPECT_EQ(map_of(bench.recovered.entries).at(3), map_of(output.entries).at(3));
}

TEST_F(RaftWalStore, MoreThanTheLogTakesAtOnceWaits) {
    Bench bench(pool);
    bench.options.batches_max = 8;
    reopen(bench);
    std::uint32_t begun = 0;
    for (; bench.store->has_room() && begun < 1000; ++begun)
        ASSERT_TRUE(bench.store->begin(batches.entries(1, begun * 8 + 1, 8, 3000)));
    ASSERT_LT(begun, 1000U) << "the bound was never reached";
    const auto refused = bench.store->begin(batches.entries(1, begun * 8 + 1, 8));
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::busy);
    bench.settle();
    EXPECT_EQ(bench.proven(), begun);
    EXPECT_TRUE(bench.store->has_room());
}

/// The Go version wrote one file for ever, and read it whole at every start: GO36.
TEST_F(RaftWalStore, SD17_ReleasedEntriesGiveTheirFilesBack) {
    Bench bench(pool);
    reopen(bench);
    const auto disk_bytes = [&bench] {
        const disk::Image& image = bench.memory.model().issued();
        return std::accumulate(
            image.links.begin(), image.links.end(), std::uint64_t{0},
            [&image](std::uint64_t sum, const auto& link) {
                return sum + image.files[link.inode].size;
            });
    };
    std::size_t most = 0;
    for (raft::Index round = 0; round < 30; ++round) {
        const raft::Index last = round * 20 + 20;
        batches.commit = last;
        ASSERT_TRUE(bench.commit(batches.entries(1, last - 19, 20, 1000))) << bench.why();
        ASSERT_TRUE(snapshot_at(*bench.store, meta_of(last, 1, 100)));
        bench.store->release(last - 5);
        bench.settle();
        most = std::max(most, bench.store->log().segments().size());
        EXPECT_LE(disk_bytes(), 8 * bench.options.log.segment_bytes) << "all of it would be more";
    }
    EXPECT_LE(most, 3U);
    reopen(bench);
    EXPECT_EQ(bench.recovered.hard, (raft::HardState{1, 1, 600})) << "it was written forward";
    EXPECT_EQ(bench.recovered.entries.back().last(), 600U);
    EXPECT_LE(bench.recovered.entries.front().first(), 596U);
    EXPECT_TRUE(raft::Core::open({.id = 1}, bench.recovered));
}

TEST_F(RaftWalStore, AClosedStoreOpensAgain) {
    Bench bench(pool);
    reopen(bench);
    ASSERT_TRUE(bench.store->begin(batches.entries(1, 1, 3)));
    bench.store->close();
    bench.settle();
    ASSERT_EQ(bench.store->state(), State::closed);
    reopen(bench);
    EXPECT_EQ(terms_of(bench.recovered.entries), "1:1 2:1 3:1");
}

// --- who may open it -----------------------------------------------------------------------------

TEST_F(RaftWalStore, RefusesAnotherClusterAndAnotherMember) {
    Bench bench(pool);
    reopen(bench);
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 3)));
    const StoreOptions own = bench.options;

    bench.options.cluster[0] = std::byte{8};
    ASSERT_FALSE(bench.open());
    EXPECT_EQ(bench.store->error().code, Errc::refused);
    bench.options = own;
    bench.options.member = 2;
    ASSERT_FALSE(bench.open());
    EXPECT_EQ(bench.store->error().code, Errc::refused);
    EXPECT_THAT(bench.why(), HasSubstr("member 1"));
    bench.options = own;
    reopen(bench);
    EXPECT_EQ(bench.store->incarnation(), 2U) << "nothing was written";
}

TEST_F(RaftWalStore, IsNotBegunAnewUnlessAsked) {
    Bench bench(pool);
    bench.options.create = false;
    ASSERT_FALSE(bench.open());
    EXPECT_EQ(bench.store->error().code, Errc::not_found);
}

/// Without its log a member has forgotten for whom it voted.
TEST_F(RaftWalStore, ASnapshotWithoutALogIsNoMember) {
    Bench bench(pool);
    reopen(bench);
    batches.commit = 3;
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 3)));
    ASSERT_TRUE(snapshot_at(*bench.store, meta_of(3, 1, 10)));
    disk::Image image;
    bench.memory.model().crash(image, [](std::size_t) { return true; });
    std::erase_if(image.links, [this](const disk::Image::Link& link) {
        return !pool.name(link.name).starts_with("snapshot");
    });
    Bench robbed(pool, image);
    ASSERT_FALSE(robbed.open());
    EXPECT_EQ(robbed.store->error().code, Errc::corrupt);
}

// --- errors --------------------------------------------------------------------------------------

/// GO04, GO05, SD02: an error of reading is no empty log.
TEST_F(RaftWalStore, AReadErrorAtTheStartIsAnError) {
    Bench bench(pool);
    reopen(bench);
    ASSERT_TRUE(bench.commit(batches.entries(3, 1, 3)));
    for (std::uint64_t after = 0;; ++after) {
        bench.faults.clear();
        bench.faults.add({.kind = IoKind::read, .after = after});
        const bool opened = bench.open();
        if (bench.faults.struck(0) == 0) break; // every read has had its turn
        ASSERT_FALSE(opened) << "read " << after;
        EXPECT_EQ(bench.store->error().code, Errc::io) << bench.why();
    }
    bench.faults.clear();
    reopen(bench);
    EXPECT_EQ(terms_of(bench.recovered.entries), "1:3 2:3 3:3");
}

TEST_F(RaftWalStore, TheFirstErrorStopsItForGood) {
    for (const IoKind kind : {IoKind::write, IoKind::sync_data}) {
        Bench bench(pool);
        reopen(bench);
        ASSERT_TRUE(bench.commit(batches.entries(1, 1, 1)));
        bench.faults.add({.kind = kind});
        ASSERT_TRUE(bench.store->begin(batches.entries(1, 2, 1)));
        bench.settle();
        EXPECT_EQ(bench.store->state(), State::failed);
        const auto proof = bench.store->next();
        ASSERT_FALSE(proof);
        EXPECT_EQ(proof.error().sys_errno, EIO);
        EXPECT_FALSE(bench.store->begin(batches.entries(1, 3, 1)));
        reopen(bench);
        EXPECT_THAT(terms_of(bench.recovered.entries), ::testing::StartsWith("1:1"));
        batches = {};
    }
}

TEST_F(RaftWalStore, ShortWritesAreWrittenAgain) {
    Bench bench(pool);
    reopen(bench);
    bench.faults.add(
        {.kind = IoKind::write, .fault = wal::StorageFault::short_count, .amount = 512});
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 5, 1000))) << bench.why();
    EXPECT_EQ(bench.faults.struck(0), 1U);
    reopen(bench);
    EXPECT_EQ(terms_of(bench.recovered.entries), "1:1 2:1 3:1 4:1 5:1");
}

TEST_F(RaftWalStore, AFullDiskDelaysBatchesAndLosesNothing) {
    Bench bench(pool);
    reopen(bench);
    bench.settle();
    bench.memory.set_capacity(0);
    raft::Index last = 0;
    for (; last < 200 && bench.store->has_room() && last < 64; last += 4)
        ASSERT_TRUE(bench.store->begin(batches.entries(1, last + 1, 4, 3000)));
    bench.settle();
    const std::uint64_t proven = bench.proven();
    EXPECT_LT(proven, 16U) << "the disk was not full";
    ASSERT_EQ(bench.store->state(), State::ready) << bench.why();
    bench.memory.set_capacity(~std::uint64_t{0});
    bench.now_ns += 2'000'000'000;
    bench.settle();
    EXPECT_EQ(bench.proven(), 16U);
    reopen(bench);
    EXPECT_EQ(bench.recovered.entries.back().last(), 64U);
}

/// What makes room on a full disk must not need room itself.
TEST_F(RaftWalStore, AFullDiskIsFreedByASnapshot) {
    Bench bench(pool);
    reopen(bench);
    raft::Index last = 0;
    for (; last < 600; last += 20)
        ASSERT_TRUE(bench.commit(batches.entries(1, last + 1, 20, 3000)));
    bench.memory.set_capacity(0);
    for (; bench.proven() != 0 || last < 800; last += 4) {
        ASSERT_TRUE(bench.store->begin(batches.entries(1, last + 1, 4, 3000)));
        bench.settle();
    }
    ASSERT_LT(bench.store->log().durable(), bench.store->log().last() + 1);
    std::uint64_t capacity = 0; // as much more as the snapshot needs; a segment is larger
    while (!snapshot_at(*bench.store, meta_of(600, 1, 10)) && capacity < 1 << 30)
        bench.memory.set_capacity(capacity += 4096);
    bench.store->release(600);
    for (int i = 0; i < 20; ++i) {
        bench.now_ns += 2'000'000'000;
        bench.settle();
    }
    EXPECT_GT(bench.store->log().first_live(), 1U);
    EXPECT_GT(bench.proven(), 0U) << "what waited goes on in the room of what was released";
}

TEST_F(RaftWalStore, ACloseRightAfterAReleaseIsNoFailure) {
    Bench bench(pool);
    reopen(bench);
    for (raft::Index last = 0; last < 100; last += 10)
        ASSERT_TRUE(bench.commit(batches.entries(1, last + 1, 10, 3000)));
    ASSERT_TRUE(snapshot_at(*bench.store, meta_of(95, 1, 10)));
    bench.store->release(90);
    bench.pump();
    bench.store->close();
    bench.settle();
    EXPECT_EQ(bench.store->state(), State::closed) << bench.why();
}

/// A crash keeps any prefix of a batch: entries of a term, and not the hard state that says it. The
/// next life may make a snapshot of them before its first batch is durable, and crash, too.
TEST_F(RaftWalStore, ASnapshotOfATermThatOnlyItsEntriesHaveIsNoCopyOfAnotherMoment) {
    Bench bench(pool);
    reopen(bench);
    raft::Output output = batches.entries(7, 1, 5);
    output.hard_state->term = 6;
    ASSERT_TRUE(bench.commit(output));
    ASSERT_TRUE(snapshot_at(*bench.store, meta_of(5, 7, 10)));
    reopen(bench);
    EXPECT_EQ(bench.recovered.snapshot.term, 7U);
    EXPECT_TRUE(raft::Core::open({.id = 1}, bench.recovered));
}

TEST_F(RaftWalStore, ATermThatGoesBackIsNotWritten) {
    Bench bench(pool);
    reopen(bench);
    ASSERT_TRUE(bench.commit(batches.next(5, 2)));
    EXPECT_FALSE(bench.store->begin(batches.next(5, 3)));
    reopen(bench);
    EXPECT_EQ(bench.recovered.hard, (raft::HardState{5, 2, 0}));
}

} // namespace wal_store_test
} // namespace promtact::raft_store
