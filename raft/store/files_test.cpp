// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The store on real directories written by commit 6b73aed (see wal/testdata/README.md):
// compatibility, and the exclusion of a second writer.
#include <gtest/gtest.h>

#include <promtact/base/file_storage.hpp>
#include <promtact/kv/snapshot_loader.hpp>
#include <promtact/raft/core.hpp>
#include <promtact/store/wal_store.hpp>

#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::raft_store {
namespace files_test {

namespace fs = std::filesystem;
using State = WalStore::State;

struct Opened {
    Opened(
        const fs::path& log_path, const fs::path& snapshot_path, raft::NodeId id,
        std::uint64_t entropy = 1)
        : options{.cluster = {std::byte{0x5A}}, .member = id, .log = {.entropy = entropy}},
          log(std::move(*FileStorage::open(log_path, {}))),
          snapshots(std::move(*FileStorage::open(snapshot_path, {}))) {
        pump_while(State::opening);
    }
    void pump_while(State state) {
        while (store.state() == state)
            store.pump(0);
    }

    StoreOptions options;
    wal::AlignedBytes arena{WalStore::arena_bytes(options), wal::block_bytes};
    std::unique_ptr<FileStorage> log;
    std::unique_ptr<FileStorage> snapshots;
    WalStore store{*log, *snapshots, options, arena.span()};
};

Result<kv::StateMachine> state_of(WalStore& store, const raft::Recovered& recovered) {
    PROMTACT_TRY_ASSIGN(auto reader, store.snapshots().read());
    kv::SnapshotLoader loader;
    for (;;) {
        PROMTACT_TRY_ASSIGN(const auto piece, reader.next());
        if (!piece) break;
        PROMTACT_TRY(loader.feed(*piece));
    }
    PROMTACT_TRY_ASSIGN(kv::StateMachine machine, std::move(loader).finish());
    for (const raft::Entries& run : recovered.entries) {
        for (const raft::Entry& entry : run) {
            if (entry.index <= machine.applied()) continue;
            if (entry.kind == raft::EntryKind::command) {
                PROMTACT_TRY(machine.apply(entry.index, entry.data));
            } else {
                machine.skip_to(entry.index);
            }
        }
    }
    return machine;
}

class RaftStoreFiles : public ::testing::Test {
  protected:
    void SetUp() override {
        fs::copy(test_build_path("raft/store/6b73aed"), where.path(), fs::copy_options::recursive);
    }
    promtact::test_support::TemporaryDirectory where;
};

TEST_F(RaftStoreFiles, ReleasedStoresOpenWithAllTheirData) {
    for (const raft::NodeId id : {1U, 2U, 3U}) {
        const fs::path member = where.path() / std::to_string(id);
        for (const std::uint32_t start : {1U, 2U}) { // the second reads old and new records
            SCOPED_TRACE(::testing::Message() << "member " << id << ", start " << start);
            Opened opened(member / "log", member / "snapshots", id, start);
            ASSERT_EQ(opened.store.state(), State::ready) << opened.store.error().context;
            EXPECT_EQ(opened.store.incarnation(), start + (id == 3 ? 2 : 1));
            const raft::Recovered recovered = opened.store.take_recovered();
            EXPECT_EQ(recovered.snapshot.configuration, raft::make_configuration({1, 2, 3}));
            const auto machine = state_of(opened.store, recovered);
            ASSERT_TRUE(machine) << machine.error().context;
            EXPECT_EQ(machine->get("runs"), "1");
            for (int key = 0; key < 10; ++key)
                EXPECT_EQ(machine->get("key " + std::to_string(key)), std::to_string(590 + key));
            EXPECT_TRUE(raft::Core::open({.id = id}, recovered));
        }
    }
}

TEST_F(RaftStoreFiles, BothDirectoriesAreLockedUntilTheStoreCloses) {
    Opened first(where / "1/log", where / "1/snapshots", 1);
    ASSERT_EQ(first.store.state(), State::ready);
    const Opened same_log(where / "1/log", where / "2/snapshots", 1);
    const Opened same_snapshots(where / "2/log", where / "1/snapshots", 2);
    for (const Opened* second : {&same_log, &same_snapshots}) {
        ASSERT_EQ(second->store.state(), State::failed);
        EXPECT_EQ(second->store.error().code, Errc::busy);
    }
    first.store.close();
    first.pump_while(State::closing);
    EXPECT_EQ(Opened(where / "1/log", where / "1/snapshots", 1, 2).store.state(), State::ready);
}

TEST_F(RaftStoreFiles, LogAndSnapshotsMayShareADirectory) {
    fs::copy(where / "1/snapshots", where / "1/log");
    EXPECT_EQ(Opened(where / "1/log", where / "1/log/.", 1).store.state(), State::ready);
}

} // namespace files_test
} // namespace promtact::raft_store
