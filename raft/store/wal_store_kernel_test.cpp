// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The same store on files of this machine, through io_uring.
#include <map>
#include <memory>

#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/uring/uring_storage.hpp>

#include "store_fixture_internal.hpp"
#include "temporary_directory.hpp"

namespace promtact::raft_store {
namespace {

using namespace test_support;
using promtact::test_support::TemporaryDirectory;

class RaftWalStoreKernel : public ::testing::Test {
  protected:
    void SetUp() override {
        options.snapshot_files = 0;
        options.first = raft::make_configuration({1});
        reopen();
    }
    /// As a new process does.
    void reopen() {
        store.reset();
        for (std::unique_ptr<uring::UringStorage>* storage : {&log, &snapshots}) {
            storage->reset();
            auto opened = uring::UringStorage::open(where.path(), {});
            if (!opened &&
                (opened.error().code == Errc::unsupported || opened.error().code == Errc::denied))
                GTEST_SKIP() << opened.error().context;
            ASSERT_TRUE(opened) << describe(opened.error());
            *storage = std::move(*opened);
        }
        arena = wal::AlignedBytes(WalStore::arena_bytes(options), log->limits().align_memory);
        ++options.log.entropy;
        store = std::make_unique<WalStore>(*log, *snapshots, options, arena.span());
        drive([this] { return store->state() != WalStore::State::opening; });
        ASSERT_EQ(store->state(), WalStore::State::ready) << describe(store->error());
    }
    template <class Done>
    void drive(Done done) {
        for (int i = 0; i < 10'000'000 && !done(); ++i)
            store->pump(now_ns += 1000);
    }
    void commit(const raft::Output& output) {
        ASSERT_TRUE(store->begin(output));
        std::optional<raft::Durable> proof;
        drive([&] {
            const auto next = store->next();
            if (next && *next) proof = *next;
            return !next || proof;
        });
        ASSERT_TRUE(proof) << "nothing became durable";
        EXPECT_EQ(proof->through(), output.id);
    }

    TemporaryDirectory where;
    StoreOptions options = small_options();
    std::unique_ptr<uring::UringStorage> log{};
    std::unique_ptr<uring::UringStorage> snapshots{};
    wal::AlignedBytes arena{};
    std::unique_ptr<WalStore> store{};
    std::uint64_t now_ns = 0;
};

/// The Go version had a device for io_uring, and members that used another one.
TEST_F(RaftWalStoreKernel, SD19_AWholeMemberRunsOnIoUring) {
    constexpr std::uint32_t lives = 3;
    for (std::uint32_t life = 1; life <= lives; ++life) {
        auto core = raft::Core::open(
            {.id = 1, .incarnation = store->incarnation()}, store->take_recovered());
        ASSERT_TRUE(core) << words(core.error());
        const auto pump = [this] { store->pump(now_ns += 1000); };
        const auto done = [&core] { return leads_alone(*core); };
        std::vector<raft::Index> applied;
        ASSERT_TRUE(core->campaign());
        ASSERT_NO_FATAL_FAILURE(run_member(*core, *store, pump, done, applied));
        const std::uint64_t calls = log->system_calls();
        for (int i = 0; i < 10; ++i) {
            ASSERT_TRUE(core->propose(Batches::payload(life, 1, 3000)).accepted());
            ASSERT_NO_FATAL_FAILURE(run_member(*core, *store, pump, done, applied));
        }
        EXPECT_GE(log->system_calls(), calls + 20) << "each was written and flushed by the ring";
        EXPECT_EQ(applied.size(), life * 11U) << "those of the lives before, and its own";
        ASSERT_NO_FATAL_FAILURE(reopen());
    }
    EXPECT_EQ(store->take_recovered().entries.back().last(), lives * 11U);
}

TEST_F(RaftWalStoreKernel, ACompactedLogAndItsSnapshotAreThereAfterAStart) {
    Batches batches;
    for (raft::Index last = 10; last <= 100; last += 10) {
        batches.commit = last;
        ASSERT_NO_FATAL_FAILURE(commit(batches.entries(1, last - 9, 10, 3000)));
    }
    const raft::SnapshotMeta meta = meta_of(95, 1, 10'000);
    ASSERT_TRUE(snapshot_at(*store, meta));
    store->release(90);
    drive([this] { return store->log().first_live() > 90; });
    ASSERT_NO_FATAL_FAILURE(reopen());
    const raft::Recovered found = store->take_recovered();
    EXPECT_EQ(found.snapshot, meta);
    EXPECT_EQ(found.hard, (raft::HardState{1, 1, 100}));
    EXPECT_EQ(map_of(found.entries).rbegin()->first, 100U);
    EXPECT_TRUE(raft::Core::open({.id = 1}, found));
}

} // namespace
} // namespace promtact::raft_store
