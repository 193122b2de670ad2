// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Known bugs of stores, each under its number or as a sentence that was false somewhere.
#include <numeric>

#include <gmock/gmock.h>

#include <promtact/raft/configuration_entry.hpp>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace bug_store_test {

using namespace test_support;

class RaftStoreBug : public ::testing::Test {
  protected:
    void SetUp() override { ASSERT_TRUE(bench.open()) << bench.why(); }
    void reopen() { ASSERT_TRUE(bench.open()) << bench.why(); }
    void receive(const raft::SnapshotMeta& meta) {
        for (std::uint64_t offset = 0; offset < meta.bytes; offset += 4096)
            ASSERT_TRUE(bench.commit(batches.chunk(meta.term, meta, offset, 4096)));
    }

    [[nodiscard]] bool is_snapshot(const disk::Image::Link& link) const {
        return pool.name(link.name).starts_with("snapshot");
    }

    disk::Pool pool{4096};
    Bench bench{pool};
    Batches batches{};
    const raft::SnapshotMeta far = meta_of(50, 4, 5000);
};

/// GO03, and etcd-io/etcd#10219: the snapshot has its name, and the log does not know it yet.
TEST_F(RaftStoreBug, SD03_ACrashBetweenASnapshotAndItsRecordIsCompletedAtTheNextStart) {
    ASSERT_TRUE(bench.commit(batches.entries(2, 1, 70)));
    receive(far);
    disk::Image between;
    bool renamed = false;
    bench.memory.observe([&](auto moment, const wal::MemoryStorage::Request& request) {
        if (moment != wal::MemoryStorage::Moment::completed) return;
        renamed = renamed || request.kind == IoKind::rename;
        if (renamed && request.kind == IoKind::sync_dir && between.links.empty())
            bench.memory.model().crash(between, [](std::size_t) { return false; });
    });
    ASSERT_TRUE(bench.commit(batches.installed(4, far)));

    for (int crashes = 0; crashes < 3; ++crashes) {
        Bench after(pool, between);
        ASSERT_TRUE(after.open()) << after.why();
        EXPECT_EQ(after.recovered.snapshot, far);
        EXPECT_TRUE(after.recovered.entries.empty()) << "they are of another history";
        ASSERT_TRUE(raft::Core::open({.id = 1}, after.recovered));
        ASSERT_TRUE(after.commit(batches.entries(5, 51, 2)));
        ASSERT_TRUE(after.open());
        EXPECT_EQ(terms_of(after.recovered.entries), "51:5 52:5") << "what came later counts";
    }
}

/// canonical/raft#264: entries in a segment that was still open were taken for newer than the
/// snapshot that held them, and done again.
TEST(RaftStoreBugAlone, A22_EntriesInsideASnapshotAreNotAppliedAgain) {
    disk::Pool pool(4096);
    StoreOptions options = small_options();
    options.first = raft::make_configuration({1});
    Bench bench(pool, {}, options);
    const auto lead = [](Bench& on, raft::Core& core, std::vector<raft::Index>& applied) {
        run_member(
            core, *on.store, [&on] { on.pump(); }, [&core] { return leads_alone(core); }, applied);
    };
    ASSERT_TRUE(bench.open()) << bench.why();
    auto core = raft::Core::open({.id = 1, .trailing_entries = 4}, bench.recovered);
    ASSERT_TRUE(core) << words(core.error());
    ASSERT_TRUE(core->campaign());
    std::vector<raft::Index> applied;
    ASSERT_NO_FATAL_FAILURE(lead(bench, *core, applied));
    while (core->log().last() < 20)
        ASSERT_TRUE(core->propose(Batches::payload(1, core->log().last(), 5000)).accepted());
    ASSERT_NO_FATAL_FAILURE(lead(bench, *core, applied));
    ASSERT_EQ(applied.back(), 20U);

    std::vector<disk::Image> kills; // what a killed process has handed over stays
    bench.memory.observe([&](auto, const wal::MemoryStorage::Request& request) {
        if (request.kind != IoKind::read) kills.push_back(bench.memory.model().issued());
    });
    auto meta = core->snapshot_at(20);
    ASSERT_TRUE(meta);
    meta->bytes = 100;
    ASSERT_TRUE(snapshot_at(*bench.store, *meta));
    ASSERT_TRUE(core->compact(*meta));
    ASSERT_NO_FATAL_FAILURE(lead(bench, *core, applied));
    bench.settle();
    bench.memory.observe({});

    int inside = 0;
    for (const disk::Image& kill : kills) {
        Bench after(pool, kill, options);
        ASSERT_TRUE(after.open()) << after.why();
        const raft::Index snapshot = after.recovered.snapshot.index;
        inside += !after.recovered.entries.empty() && snapshot == 20 ? 1 : 0;
        auto again = raft::Core::open({.id = 1, .incarnation = 2}, after.recovered);
        ASSERT_TRUE(again) << words(again.error());
        ASSERT_TRUE(again->campaign());
        std::vector<raft::Index> later;
        ASSERT_NO_FATAL_FAILURE(lead(after, *again, later));
        std::vector<raft::Index> expected(21 - snapshot);
        std::iota(expected.begin(), expected.end(), snapshot + 1);
        EXPECT_EQ(later, expected) << "after the snapshot, each once, and the new leader's own";
    }
    EXPECT_GT(inside, 3) << "the log still had them";
}

/// camunda/camunda#14509, and the Go version's backup, which copied a running member file by file:
/// whoever votes with an older log under the same name votes twice.
TEST_F(RaftStoreBug, A40_SD18_ACopyIsNoMemberOfAnotherClusterNorOfTwoMoments) {
    const auto snapshot = [this](raft::Index index, raft::Term term) {
        batches.commit = index;
        ASSERT_TRUE(bench.commit(batches.entries(term, index - 9, 10, 5000)));
        ASSERT_TRUE(snapshot_at(*bench.store, meta_of(index, term, 100)));
        bench.store->release(index);
        bench.settle();
    };
    ASSERT_NO_FATAL_FAILURE(snapshot(10, 2));
    const disk::Image earlier = bench.memory.model().issued();
    ASSERT_NO_FATAL_FAILURE(snapshot(20, 2));
    ASSERT_NO_FATAL_FAILURE(snapshot(30, 2));
    const disk::Image later = bench.memory.model().issued();
    const auto refusal = [this](const disk::Image& log, const disk::Image& snapshots, int cluster) {
        disk::Image copy = log;
        std::erase_if(copy.links, [this](const auto& link) { return is_snapshot(link); });
        for (const disk::Image::Link& link : snapshots.links) {
            if (!is_snapshot(link)) continue;
            copy.set_link(link.name, static_cast<std::uint32_t>(copy.files.size()));
            copy.files.push_back(snapshots.files[link.inode]);
        }
        StoreOptions options = small_options();
        options.cluster[0] = static_cast<std::byte>(cluster);
        Bench restored(pool, copy, options);
        return restored.open() ? "opens" : restored.why();
    };
    EXPECT_EQ(refusal(earlier, earlier, 7), "opens");
    EXPECT_EQ(refusal(later, later, 7), "opens");
    EXPECT_THAT(refusal(earlier, earlier, 8), ::testing::StartsWith("refused: "));
    EXPECT_THAT(refusal({}, earlier, 8), ::testing::StartsWith("refused: "));
    EXPECT_THAT(refusal(earlier, {}, 8), ::testing::StartsWith("refused: "));
    EXPECT_THAT(refusal(earlier, later, 7), ::testing::HasSubstr("the log is older"));
    EXPECT_THAT(refusal(later, earlier, 7), ::testing::HasSubstr("needs a snapshot of index 30"));
}

TEST_F(RaftStoreBug, AnInstallEmptiesAShorterLogOfAnotherHistory) {
    ASSERT_TRUE(bench.commit(batches.entries(2, 1, 3)));
    receive(far);
    ASSERT_TRUE(bench.commit(batches.installed(4, far)));
    reopen();
    EXPECT_TRUE(bench.recovered.entries.empty());
    EXPECT_EQ(bench.recovered.hard.commit, 50U);
}

TEST_F(RaftStoreBug, AMemberStartsWithItsSnapshotsConfigurationAndWhatFollowsIt) {
    batches.commit = 8;
    ASSERT_TRUE(bench.commit(batches.entries(2, 1, 10)));
    raft::SnapshotMeta meta = meta_of(8, 2, 100);
    meta.configuration = raft::make_configuration({1, 2}, {5});
    ASSERT_TRUE(snapshot_at(*bench.store, meta));
    reopen();
    const auto core = raft::Core::open({.id = 1}, bench.recovered);
    ASSERT_TRUE(core) << words(core.error());
    EXPECT_EQ(core->configuration(), meta.configuration);
    EXPECT_EQ(core->applied(), 8U);
    EXPECT_EQ(core->log().last(), 10U);
}

TEST_F(RaftStoreBug, WhatWasReplacedDoesNotComeBack) {
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 9)));
    ASSERT_TRUE(bench.commit(batches.entries(2, 4, 1)));
    for (int life = 0; life < 3; ++life) {
        reopen();
        EXPECT_EQ(terms_of(bench.recovered.entries), "1:1 2:1 3:1 4:2");
    }
}

TEST_F(RaftStoreBug, AJointConfigurationIsTheSameAfterAStart) {
    raft::Configuration joint = raft::make_configuration({1, 2, 4}, {6});
    joint.outgoing = {1, 2, 3};
    joint.auto_leave = true;
    std::vector<std::byte> data;
    raft::encode_configuration_entry(joint, bytes_of("why"), data);
    raft::Output output = batches.next(1);
    output.entries = {raft::EntriesBuilder(1, 1, data.size())
                          .push(1, raft::EntryKind::configuration, data)
                          .build()};
    ASSERT_TRUE(bench.commit(output));
    reopen();
    const auto core = raft::Core::open({.id = 1}, bench.recovered);
    ASSERT_TRUE(core) << words(core.error());
    EXPECT_EQ(core->configuration(), joint);
}

TEST_F(RaftStoreBug, ASnapshotThatCouldNotBeKeptIsNotAcknowledged) {
    ASSERT_TRUE(bench.commit(batches.chunk(4, far, 0, 4096)));
    bench.faults.add({.kind = IoKind::sync_data, .file = snapshot_files});
    const auto begun = bench.store->begin(batches.chunk(4, far, 4096, 4096));
    bench.settle();
    EXPECT_EQ(bench.faults.struck(0), 1U);
    EXPECT_FALSE(begun);
    EXPECT_FALSE(bench.store->next());
    bench.faults.clear();
    reopen();
    ASSERT_TRUE(bench.recovered.partial);
    EXPECT_EQ(bench.recovered.partial->bytes, 4096U);
}

/// A disk that forgot what it acknowledged, and all that vouched for it, shows an intact shorter
/// log. Nobody can tell that from its content: only the others know more.
TEST_F(RaftStoreBug, WhatADiskLostWithoutATraceOnlyTheOthersCanTell) {
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 3)));
    disk::Image earlier;
    bench.memory.model().crash(earlier, [](std::size_t) { return false; });
    ASSERT_TRUE(bench.commit(batches.entries(2, 4, 3)));
    Bench after(pool, earlier);
    ASSERT_TRUE(after.open()) << after.why();
    EXPECT_EQ(terms_of(after.recovered.entries), "1:1 2:1 3:1") << "a prefix, and nothing made up";
}

/// The same with the snapshot that the log needs: that is seen.
TEST_F(RaftStoreBug, ALostSnapshotIsMissed) {
    batches.commit = 60;
    ASSERT_TRUE(bench.commit(batches.entries(1, 1, 60, 3000)));
    ASSERT_TRUE(snapshot_at(*bench.store, meta_of(60, 1, 100)));
    bench.store->release(60);
    bench.settle();
    disk::Image image;
    bench.memory.model().crash(image, [](std::size_t) { return false; });
    std::erase_if(image.links, [this](const disk::Image::Link& link) {
        return pool.name(link.name) == wal::snapshot_name(2);
    });
    Bench after(pool, image);
    ASSERT_FALSE(after.open());
    EXPECT_EQ(after.store->error().code, Errc::corrupt);
    EXPECT_THAT(after.why(), ::testing::HasSubstr("needs a snapshot of index 60"));
}

} // namespace bug_store_test
} // namespace promtact::raft_store
