// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A life of a member, cut off at every request, with every combination of what was not durable. The
// store in memory says what may be there: a state after some write that was begun, and not one from
// before the last proof.
#include <cstdio>
#include <functional>
#include <set>

#include <gmock/gmock.h>

#include <promtact/base/crash_images.hpp>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace wal_store_crash_test {

using namespace test_support;

/// What the disk may hold, write by write.
class Promises {
  public:
    Promises() { states_[0].snapshot = now_.snapshot = {.configuration = small_options().first}; }

    /// Every write of the batch leads to another state.
    void begin(const raft::Output& output) {
        const std::size_t before = states_.size();
        for (std::size_t parts = 1;; ++parts) {
            raft::MemoryStore part(now_);
            part.held = true;
            ASSERT_TRUE(part.begin(output));
            part.complete_in_part(parts);
            states_.push_back(part.image());
            if (part.image().hard == *output.hard_state && parts >= writes_of(output)) break;
        }
        ASSERT_GT(states_.size(), before);
        now_ = states_.back();
    }
    void snapshot(const raft::SnapshotMeta& meta) {
        now_.snapshot = meta;
        states_.push_back(now_);
    }
    void released(raft::Index through) { released_ = through; }
    /// All that was begun is durable.
    void proven() { proven_ = states_.size() - 1; }
    [[nodiscard]] std::size_t proof() const noexcept { return proven_; }
    [[nodiscard]] std::size_t begun() const noexcept { return states_.size(); }

    /// Which of the states was found, from the last proof on; nothing when it is none of them.
    [[nodiscard]] std::optional<std::size_t> find(const raft::Recovered& found) const {
        for (std::size_t at = proven_; at < states_.size(); ++at)
            if (is(found, states_[at])) return at;
        return std::nullopt;
    }

  private:
    static std::size_t writes_of(const raft::Output& output) {
        std::size_t writes = 1 + (output.chunk ? 1 : 0) + (output.installed ? 2 : 0);
        for (const raft::Entries& run : output.entries)
            writes += run.size();
        return writes;
    }
    /// Entries that were released may be there or not.
    bool is(const raft::Recovered& found, const raft::Image& state) const {
        if (found.hard != state.hard || found.snapshot != state.snapshot) return false;
        const auto entries = map_of(found.entries);
        const raft::Index first = entries.empty() ? released_ + 1 : entries.begin()->first;
        auto expected = state.entries;
        if (first <= released_ + 1) expected.erase(expected.begin(), expected.lower_bound(first));
        return entries == expected;
    }

    raft::Image now_{};
    std::vector<raft::Image> states_{now_};
    std::size_t proven_ = 0;
    raft::Index released_ = 0;

  public:
    /// For messages.
    [[nodiscard]] std::string words(const raft::Recovered& found) const {
        return "term " + std::to_string(found.hard.term) + ", commit " +
               std::to_string(found.hard.commit) + ", snapshot " +
               std::to_string(found.snapshot.index) + ", entries " + terms_of(found.entries);
    }
};

struct Tally {
    std::uint64_t images = 0; // distinct
    std::uint64_t refused = 0;
    std::uint64_t wrong = 0; // not a state that may be there
    std::uint64_t changed = 0;
    std::string first_fault{};

    void fault(std::uint64_t& counter, const std::string& what) {
        ++counter;
        if (first_fault.empty()) first_fault = what;
    }
};

class CrashSweep {
  public:
    using Life = std::function<void(Bench& bench, Promises& promises)>;

    explicit CrashSweep(std::vector<wal::FaultRule> lies = {}) : lies_(std::move(lies)) {}

    Tally run(const Life& life) {
        Bench bench(pool_);
        Promises promises;
        for (const wal::FaultRule& lie : lies_)
            bench.faults.add(lie);
        bench.memory.observe([&](auto, const wal::MemoryStorage::Request& request) {
            if (request.kind == IoKind::read || request.kind == IoKind::list) return;
            crash(bench.memory.model(), promises);
        });
        life(bench, promises);
        crash(bench.memory.model(), promises);
        return tally_;
    }

  private:
    void crash(const disk::DiskModel& model, const Promises& promises) {
        const disk::CrashOptions options{.exhaustive_max = 6, .pairs_max = 0, .random = 16};
        disk::crash_images(model, options, [&](const disk::Image& image) {
            auto digest = hash_(image, pool_);
            digest.low += promises.proof() * 1000 + promises.begun();
            if (!seen_.insert(digest).second) return;
            ++tally_.images;
            const std::size_t mark = pool_.atoms();
            judge(image, promises);
            pool_.rollback(mark);
        });
    }

    void judge(const disk::Image& image, const Promises& promises) {
        Bench after(pool_, image);
        if (!after.open()) return tally_.fault(tally_.refused, after.why());
        const auto state = promises.find(after.recovered);
        if (!state) return tally_.fault(tally_.wrong, promises.words(after.recovered));
        const auto core = raft::Core::open({.id = 1}, after.recovered);
        if (!core) return tally_.fault(tally_.refused, core.error().context);
        go_on(after, *core);
    }

    /// What was shown is there after another crash, and the member goes on like any other.
    void go_on(Bench& bench, const raft::Core& core) {
        const raft::Recovered shown = bench.recovered;
        disk::Image second;
        bench.memory.model().crash(second, [](std::size_t) { return false; });
        Bench again(pool_, second);
        const bool same = again.open() && again.recovered.hard == shown.hard &&
                          again.recovered.snapshot == shown.snapshot &&
                          map_of(again.recovered.entries) == map_of(shown.entries) &&
                          again.store->incarnation() > bench.store->incarnation();
        if (!same) return tally_.fault(tally_.changed, "a second crash: " + again.why());
        Batches batches;
        batches.commit = core.commit();
        const raft::Index next = core.log().last() + 1;
        const raft::Output output = batches.entries(core.term() + 1, next, 2, 2000);
        const bool went_on = again.commit(output) && again.open() &&
                             map_of(again.recovered.entries).count(next + 1) == 1;
        if (!went_on) tally_.fault(tally_.changed, "going on: " + again.why());
    }

    disk::Pool pool_{4096};
    std::vector<wal::FaultRule> lies_;
    disk::ImageHasher hash_{};
    std::set<Digest128> seen_{};
    Tally tally_{};
};

/// Begins all at once, then waits.
void commit(Bench& bench, Promises& promises, const std::vector<raft::Output>& outputs) {
    for (const raft::Output& output : outputs) {
        promises.begin(output);
        ASSERT_TRUE(bench.store->begin(output)) << bench.why();
    }
    for (int i = 0; i < 60; ++i) {
        bench.pump();
        if (bench.proven() == outputs.back().id.number) return promises.proven();
    }
    FAIL() << "no proof: " << bench.why();
}

void compact(
    Bench& bench, Promises& promises, const raft::SnapshotMeta& meta, raft::Index released) {
    promises.snapshot(meta);
    ASSERT_TRUE(snapshot_at(*bench.store, meta));
    promises.proven();
    promises.released(released);
    bench.store->release(released);
    bench.settle();
}

void replicate(Bench& bench, Promises& promises) {
    ASSERT_TRUE(bench.open()) << bench.why();
    Batches batches;
    commit(bench, promises, {batches.next(1)});
    commit(bench, promises, {batches.entries(1, 1, 3), batches.entries(1, 4, 4, 3000)});
    batches.commit = 5;
    commit(bench, promises, {batches.entries(2, 6, 1), batches.entries(2, 7, 3, 20'000)});
    commit(bench, promises, {batches.entries(3, 7, 1), batches.next(4, 2)});
}

/// The new suffix takes the place of one that lies in several files.
void overwrite(Bench& bench, Promises& promises) {
    ASSERT_TRUE(bench.open()) << bench.why();
    Batches batches;
    commit(bench, promises, {batches.entries(1, 1, 10, 12'000)});
    ASSERT_GE(bench.store->log().segments().size(), 3U);
    commit(bench, promises, {batches.entries(2, 2, 6, 12'000)});
}

void compact_often(Bench& bench, Promises& promises) {
    ASSERT_TRUE(bench.open()) << bench.why();
    Batches batches;
    for (raft::Index last = 12; last <= 48; last += 12) {
        batches.commit = last;
        commit(bench, promises, {batches.entries(last / 12, last - 11, 12, 4000)});
        compact(bench, promises, meta_of(last, last / 12, 5000), last - 3);
    }
}

/// Over a longer log of another history, over a shorter one, and over a gap.
void install(Bench& bench, Promises& promises) {
    ASSERT_TRUE(bench.open()) << bench.why();
    Batches batches;
    for (const raft::Index index : {5U, 40U, 80U}) {
        const raft::SnapshotMeta meta = meta_of(index, index, 4096 + 10);
        const raft::Index first = batches.commit + 1;
        commit(bench, promises, {batches.entries(index - 1, first, 8, 3000)});
        commit(bench, promises, {batches.chunk(index, meta, 0, 4096)});
        commit(bench, promises, {batches.chunk(index, meta, 4096, 4096)});
        // Begun while the batch before it is under way: it must not overtake that one.
        const raft::Output risen = batches.next(index + 1);
        raft::Output installed = batches.installed(index + 1, meta);
        installed.entries = batches.entries(index + 1, index + 1, 2).entries;
        promises.released(index);
        commit(bench, promises, {risen, installed, batches.entries(index + 1, index + 3, 1)});
    }
}

void expect_clean(const Tally& tally, std::uint64_t images_min) {
    std::printf("  %llu distinct images\n", static_cast<unsigned long long>(tally.images));
    EXPECT_GT(tally.images, images_min) << "the sweep got somewhere";
    EXPECT_EQ(tally.refused, 0U) << tally.first_fault;
    EXPECT_EQ(tally.wrong, 0U) << tally.first_fault;
    EXPECT_EQ(tally.changed, 0U) << tally.first_fault;
}

TEST(RaftWalStoreCrash, AnyMomentOfReplicationLeavesAPrefixWithAllThatWasProven) {
    expect_clean(CrashSweep().run(replicate), 100);
}

/// baidu/braft#119: files of the old suffix went one by one, from the front, and a crash left a
/// hole.
TEST(RaftWalStoreCrash, A34_AnOverwriteAcrossFilesLeavesTheOldOrTheNewSuffixAndNoHole) {
    expect_clean(CrashSweep().run(overwrite), 100);
}

TEST(RaftWalStoreCrash, AnyMomentOfACompactionLeavesAMemberThatOpens) {
    expect_clean(CrashSweep().run(compact_often), 100);
}

/// SD03, GO03, etcd-io/etcd#10219.
TEST(RaftWalStoreCrash, AnyMomentOfAnInstallLeavesTheOldOrTheNewState) {
    expect_clean(CrashSweep().run(install), 100);
}

TEST(RaftWalStoreCrash, ControlADiskThatLiesAboutSyncsIsCaught) {
    const wal::FaultRule lie{
        .kind = IoKind::sync_data, .count = 1'000'000, .fault = wal::StorageFault::lost};
    const Tally tally = CrashSweep({lie}).run(replicate);
    EXPECT_GT(tally.wrong + tally.refused, 0U);
}

} // namespace wal_store_crash_test
} // namespace promtact::raft_store
