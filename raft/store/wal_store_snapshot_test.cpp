// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Snapshots that arrive, are made and are sent.
#include <gmock/gmock.h>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace wal_store_snapshot_test {

using namespace test_support;

constexpr std::uint32_t piece = 4096;

class RaftWalStoreSnapshot : public ::testing::Test {
  protected:
    void SetUp() override { ASSERT_TRUE(bench.open()) << bench.why(); }
    void reopen() { ASSERT_TRUE(bench.open()) << bench.why(); }
    /// Receives the first `bytes`, chunk by chunk.
    void receive(const raft::SnapshotMeta& meta, std::uint64_t from, std::uint64_t bytes) {
        for (std::uint64_t offset = from; offset < bytes; offset += piece)
            ASSERT_TRUE(bench.commit(batches.chunk(3, meta, offset, piece))) << bench.why();
    }
    static std::vector<std::byte> read(Result<wal::SnapshotReader> reader) {
        std::vector<std::byte> all;
        if (!reader) return all;
        for (auto next = reader->next(); next && *next; next = reader->next())
            all.insert(all.end(), (**next).begin(), (**next).end());
        return all;
    }
    static std::vector<std::byte> state_of(const raft::SnapshotMeta& meta) {
        return Batches::payload(meta.term, meta.index, static_cast<std::size_t>(meta.bytes));
    }
    raft::Message asked(raft::NodeId to, const raft::SnapshotMeta& meta, std::uint64_t offset) {
        raft::Message message{.type = raft::MessageType::snapshot, .from = 1, .to = to};
        raft::SnapshotChunk chunk{.meta = meta, .offset = offset};
        chunk.length =
            static_cast<std::uint32_t>(std::min<std::uint64_t>(piece, meta.bytes - offset));
        message.chunk = std::make_shared<const raft::SnapshotChunk>(chunk); // as a core makes it
        return message;
    }

    disk::Pool pool{4096};
    Bench bench{pool};
    Batches batches{};
    const raft::SnapshotMeta far = meta_of(100, 3, 3 * piece + 50);
};

TEST_F(RaftWalStoreSnapshot, OneThatArrivedIsReadBeforeItIsInstalled) {
    receive(far, 0, far.bytes);
    EXPECT_EQ(read(bench.store->snapshots().received(far)), state_of(far));
    EXPECT_EQ(bench.store->snapshots().newest().index, 0U);
    ASSERT_TRUE(bench.commit(batches.installed(3, far))) << bench.why();
    ASSERT_TRUE(bench.commit(batches.entries(3, 101, 2)));
    reopen();
    EXPECT_EQ(bench.recovered.snapshot, far);
    EXPECT_EQ(terms_of(bench.recovered.entries), "101:3 102:3");
    EXPECT_EQ(read(bench.store->snapshots().read()), state_of(far));
}

TEST_F(RaftWalStoreSnapshot, OneThatLacksAChunkIsNotWhole) {
    receive(far, 0, piece);
    ASSERT_TRUE(bench.commit(batches.chunk(3, far, 2 * piece, piece)));
    const auto reader = bench.store->snapshots().received(far);
    ASSERT_FALSE(reader);
    EXPECT_EQ(reader.error().code, Errc::not_found);
}

TEST_F(RaftWalStoreSnapshot, AfterACrashItArrivesFurtherFromWhereItWas) {
    receive(far, 0, 2 * piece);
    disk::Image image;
    bench.memory.model().crash(image, [](std::size_t) { return false; });
    Bench after(pool, image);
    ASSERT_TRUE(after.open()) << after.why();
    ASSERT_TRUE(after.recovered.partial);
    EXPECT_EQ(after.recovered.partial->from, 2U);
    EXPECT_EQ(after.recovered.partial->meta, far);
    EXPECT_EQ(after.recovered.partial->bytes, 2U * piece) << "each batch was proven";

    for (std::uint64_t offset = 2 * piece; offset < far.bytes; offset += piece)
        ASSERT_TRUE(after.commit(batches.chunk(3, far, offset, piece)));
    EXPECT_EQ(read(after.store->snapshots().received(far)), state_of(far));
}

TEST_F(RaftWalStoreSnapshot, AnArrivalThatFindsNoRoomAtAStartIsGivenUp) {
    receive(far, 0, 2 * piece);
    disk::Image image;
    bench.memory.model().crash(image, [](std::size_t) { return false; });
    Bench after(pool, image);
    after.memory.set_capacity(0);
    ASSERT_TRUE(after.open()) << after.why();
    EXPECT_FALSE(after.recovered.partial);
}

/// GO02: a receiver that is overtaken by the entries themselves.
TEST_F(RaftWalStoreSnapshot, WhatIsMadeHereMakesOlderArrivalsVoid) {
    receive(far, 0, piece);
    const auto busy = bench.store->snapshots().begin(meta_of(50, 3, 10));
    ASSERT_FALSE(busy);
    EXPECT_EQ(busy.error().code, Errc::busy) << "the one that arrives is newer";
    ASSERT_TRUE(bench.commit(batches.entries(3, 1, 200)));
    ASSERT_TRUE(snapshot_at(*bench.store, meta_of(200, 3, 10)));
    ASSERT_TRUE(bench.commit(batches.chunk(3, far, piece, piece))) << "too late, and no error";
    reopen();
    EXPECT_EQ(bench.recovered.snapshot.index, 200U);
    EXPECT_FALSE(bench.recovered.partial);
}

TEST_F(RaftWalStoreSnapshot, AnArrivalEndsTheOneThatIsMadeHere) {
    ASSERT_TRUE(bench.store->snapshots().begin(meta_of(50, 3, 10)));
    receive(far, 0, piece);
    const auto written = bench.store->snapshots().write(state_of(meta_of(50, 3, 10)));
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::cancelled);
}

/// GO40, SD15: no bound but a chunk, and each receiver where it is. Some at a time: the others ask
/// again, and nobody makes the store read what it has sent already.
TEST_F(RaftWalStoreSnapshot, ManyReceiversEachGetTheirChunks) {
    const raft::SnapshotMeta large = meta_of(7, 1, 40 * piece + 11);
    ASSERT_TRUE(snapshot_at(*bench.store, large));
    const std::vector<std::byte> state = state_of(large);
    std::vector<std::uint64_t> offsets(10, 0); // of receivers 2 to 11
    for (int rounds = 0; std::ranges::min(offsets) < large.bytes; ++rounds) {
        ASSERT_LT(rounds, 3 * 41) << "somebody waits for ever";
        for (std::size_t i = 0; i < offsets.size(); ++i) {
            if (offsets[i] >= large.bytes) continue;
            raft::Message message = asked(2 + i, large, offsets[i]);
            const auto filled = bench.store->snapshots().fill(message);
            if (!filled && filled.error().code == Errc::busy) continue;
            ASSERT_TRUE(filled) << words(filled.error());
            const auto begin = state.begin() + static_cast<std::ptrdiff_t>(offsets[i]);
            ASSERT_EQ(
                message.chunk->data, std::vector<std::byte>(begin, begin + message.chunk->length));
            offsets[i] += piece;
        }
    }
}

TEST_F(RaftWalStoreSnapshot, AnOlderOneIsSentToItsEnd) {
    const raft::SnapshotMeta old = meta_of(7, 1, 3 * piece);
    ASSERT_TRUE(snapshot_at(*bench.store, old));
    raft::Message first = asked(2, old, 0);
    ASSERT_TRUE(bench.store->snapshots().fill(first));
    for (raft::Index index = 8; index < 12; ++index)
        ASSERT_TRUE(snapshot_at(*bench.store, meta_of(index, 1, 10)));
    raft::Message last = asked(2, old, 2 * piece);
    ASSERT_TRUE(bench.store->snapshots().fill(last));
    EXPECT_EQ(last.chunk->data.size(), piece);
    raft::Message late = asked(3, old, 0);
    const auto gone = bench.store->snapshots().fill(late);
    ASSERT_FALSE(gone);
    EXPECT_EQ(gone.error().code, Errc::not_found) << "nobody new begins with it";
}

} // namespace wal_store_snapshot_test
} // namespace promtact::raft_store
