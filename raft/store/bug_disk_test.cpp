// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Disks that tear, fail and give back what they held before, each under the number of its report.
#include <gmock/gmock.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/choice.hpp>
#include <promtact/base/crash_images.hpp>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace bug_disk_test {

using namespace test_support;

/// What is found where an atom was lost.
enum class Left : std::uint8_t { before, noise, half };

/// The last writes of a member, at the moment when its disk is asked to keep them.
class LastWrites {
  public:
    LastWrites(std::uint32_t atom_bytes, int compactions) : pool_(atom_bytes), bench_(pool_) {
        bench_.options.zero_recycled = false;
        PROMTACT_ASSERT(bench_.open());
        for (int round = 1; round <= compactions; ++round) {
            last_ += 20;
            batches_.commit = last_;
            PROMTACT_ASSERT(bench_.commit(batches_.entries(1, last_ - 19, 20, 1000)));
            PROMTACT_ASSERT(snapshot_at(*bench_.store, meta_of(last_, 1, 100)));
            bench_.store->release(last_);
            bench_.settle();
        }
        PROMTACT_ASSERT(bench_.commit(batches_.entries(1, last_ + 1, 3)));
        last_ += 3;
    }

    /// Entries of this length, one a batch.
    void begin(std::uint32_t count, std::size_t bytes) {
        bench_.memory.observe([this](auto moment, const wal::MemoryStorage::Request& request) {
            if (moment == wal::MemoryStorage::Moment::submitted && !model_ &&
                request.kind == IoKind::sync_data)
                model_.emplace(bench_.memory.model());
        });
        for (std::uint32_t i = 0; i < count; ++i)
            ASSERT_TRUE(bench_.store->begin(batches_.entries(2, ++last_, 1, bytes)));
        bench_.settle();
        ASSERT_TRUE(model_.has_value());
        bench_.memory.observe({});
        while (pending(0).kind != disk::ChangeKind::data)
            ++names_;
        for (std::size_t i = 0; i < atoms(); ++i) {
            const bool new_write = i == 0 || pending(i - 1).ticket != pending(i).ticket;
            if (new_write || text_of(pool_.bytes(pending(i).atom)).starts_with("PFRM")) ++frames_;
            frame_of_.push_back(frames_ - 1);
        }
        crash([](std::size_t) { return true; });
        whole_ = image_;
        for (std::size_t kept = 0; kept <= frames_; ++kept) {
            crash([&](std::size_t i) { return frame_of_[i] < kept; });
            expected_.push_back(found());
        }
    }

    /// Any of the atoms may be lost.
    void tear(Left left) {
        ASSERT_LE(atoms(), 10U) << "too many to try all";
        for (std::uint64_t kept = 0; kept < std::uint64_t{1} << atoms(); ++kept) {
            const std::size_t mark = pool_.atoms();
            const auto keep = [kept](std::size_t i) { return (kept >> i & 1U) != 0; };
            crash(keep);
            for (std::size_t i = 0; i < atoms() && left != Left::before; ++i)
                if (!keep(i)) spoil(pending(i), left);
            ASSERT_EQ(found(), expected_[whole_frames()]) << "atoms " << kept;
            pool_.rollback(mark);
        }
    }

    [[nodiscard]] const std::vector<std::string>& expected() const noexcept { return expected_; }
    [[nodiscard]] const wal::LogStats& stats() const { return bench_.store->log().stats(); }

  private:
    [[nodiscard]] std::size_t atoms() const { return model_->pending().size() - names_; }
    [[nodiscard]] const disk::Change& pending(std::size_t atom) const {
        return model_->pending()[names_ + atom];
    }
    template <class Keep>
    void crash(const Keep& keep) {
        model_->crash(image_, [&](std::size_t i) { return i < names_ || keep(i - names_); });
    }
    void spoil(const disk::Change& change, Left left) {
        const auto wanted = pool_.bytes(change.atom);
        std::vector<std::byte> bytes(wanted.begin(), wanted.end());
        const std::size_t half = left == Left::half ? bytes.size() / 2 : 0;
        for (std::size_t at = half; at < bytes.size(); ++at) {
            bytes[at] = static_cast<std::byte>(
                promtact_choose(change.where, PROMTACT_PURPOSE_CORRUPT, 0, at) & 0xffU);
        }
        image_.files[change.inode].set_atom(
            static_cast<std::size_t>(change.where), pool_.intern(bytes));
    }
    /// Frames that are there to the last atom, up to the first that is not.
    std::size_t whole_frames() const {
        std::size_t whole = frames_;
        for (std::size_t i = 0; i < atoms(); ++i) {
            const disk::Change& change = pending(i);
            const auto at = static_cast<std::size_t>(change.where);
            if (image_.files[change.inode].atom(at) != whole_.files[change.inode].atom(at))
                whole = std::min(whole, frame_of_[i]);
        }
        return whole;
    }
    std::string found() {
        Bench after(pool_, image_);
        return after.open() ? terms_of(after.recovered.entries) : after.why();
    }

    disk::Pool pool_;
    Bench bench_;
    Batches batches_{};
    raft::Index last_ = 0;
    std::optional<disk::DiskModel> model_{};
    std::size_t names_ = 0; // changes before the writes: snapshots that were removed
    std::size_t frames_ = 0;
    std::vector<std::size_t> frame_of_{}; // by atom
    std::vector<std::string> expected_{}; // entries, by the number of frames that are whole
    disk::Image whole_{};
    disk::Image image_{};
};

/// etcd-io/etcd#5230 and #6378: the file had its length, half a record and zeros, and the member
/// refused to start.
TEST(RaftStoreBugDisk, A33_SD12_ATornWriteLeavesExactlyWhatWasProven) {
    LastWrites sectors(512, 0);
    ASSERT_NO_FATAL_FAILURE(sectors.begin(1, 2000));
    EXPECT_EQ(sectors.expected(), (std::vector<std::string>{"1:1 2:1 3:1", "1:1 2:1 3:1 4:2"}));
    for (const Left left : {Left::before, Left::noise, Left::half})
        ASSERT_NO_FATAL_FAILURE(sectors.tear(left));
}

TEST(RaftStoreBugDisk, A33_SD12_OfSeveralWritesThoseBeforeTheFirstTornOneCount) {
    LastWrites blocks(4096, 0);
    ASSERT_NO_FATAL_FAILURE(blocks.begin(3, 9000));
    EXPECT_EQ(blocks.expected().size(), 4U);
    EXPECT_EQ(blocks.expected().front(), "1:1 2:1 3:1");
    EXPECT_EQ(blocks.expected().back(), "1:1 2:1 3:1 4:2 5:2 6:2");
    ASSERT_NO_FATAL_FAILURE(blocks.tear(Left::before));
}

TEST(RaftStoreBugDisk, A33_SD12_RecordsOfAnEarlierUseOfTheFileAreNotTakenForItsEnd) {
    LastWrites recycled(512, 20);
    ASSERT_GT(recycled.stats().spares_recycled, 3U);
    ASSERT_NO_FATAL_FAILURE(recycled.begin(1, 2000));
    for (const Left left : {Left::before, Left::noise, Left::half})
        ASSERT_NO_FATAL_FAILURE(recycled.tear(left));
}

/// Everything that a store asks of its disk, until it stops.
struct Life {
    raft::Index proven = 0;
    bool whole = false;
    int snapshots_refused = 0; // they may be made again

    void run(Bench& bench) {
        Batches batches;
        if (!bench.open()) return;
        for (raft::Index last = 10; last <= 50; last += 10) {
            if (last == 40 && !bench.open()) return;
            batches.commit = last;
            if (!bench.commit(batches.entries(1, last - 9, 10, 4000))) return;
            proven = last;
            while (!snapshot_at(*bench.store, meta_of(last, 1, 5000))) {
                ++snapshots_refused;
                if (!goes_on(bench)) return;
            }
            bench.store->release(last - 3);
            if (!goes_on(bench)) return;
        }
        const raft::SnapshotMeta far = meta_of(90, 2, 4096);
        if (!bench.commit(batches.chunk(2, far, 0, 4096))) return;
        if (!bench.commit(batches.installed(2, far))) return;
        proven = far.index;
        whole = true;
    }
    static bool goes_on(Bench& bench) {
        bench.settle();
        return bench.store->state() == WalStore::State::ready;
    }
};

/// What opens after a crash that keeps everything or nothing of what was under way reaches that
/// far.
void expect_kept(disk::Pool& pool, const Bench& bench, raft::Index proven) {
    for (const bool all : {false, true}) {
        disk::Image image;
        bench.memory.model().crash(image, [all](std::size_t) { return all; });
        Bench after(pool, image);
        ASSERT_TRUE(after.open()) << after.why();
        const auto core = raft::Core::open({.id = 1}, after.recovered);
        ASSERT_TRUE(core) << words(core.error());
        EXPECT_GE(core->log().last(), proven);
    }
}

/// nats-io/nats-server#3911, and the Go version: a read or a truncation failed, nobody looked, and
/// what came next went to a wrong place or the log was taken for an empty one.
TEST(RaftStoreBugDisk, A35_SD02_AfterAnyFailingRequestNothingIsPromisedAndNothingIsLost) {
    std::uint64_t stopped = 0;
    for (std::uint8_t number = 0; number <= static_cast<std::uint8_t>(IoKind::list); ++number) {
        const auto kind = static_cast<IoKind>(number);
        for (std::uint64_t position = 0;; ++position) {
            SCOPED_TRACE(std::string(to_string(kind)) + " " + std::to_string(position));
            disk::Pool pool(4096);
            Bench bench(pool);
            bench.faults.add({.kind = kind, .after = position});
            Life life;
            life.run(bench);
            if (bench.faults.struck(0) == 0) break;
            ASSERT_NO_FATAL_FAILURE(expect_kept(pool, bench, life.proven));
            if (life.whole) { // nothing was at stake but a snapshot, or a file to be removed
                const bool removes =
                    kind == IoKind::open || kind == IoKind::truncate || kind == IoKind::unlink;
                EXPECT_TRUE(life.snapshots_refused == 1 || removes);
                continue;
            }
            ++stopped;
            ASSERT_EQ(bench.store->state(), WalStore::State::failed);
            bench.settle();
            EXPECT_FALSE(bench.store->next());
            EXPECT_FALSE(bench.store->begin(Batches().entries(9, life.proven + 1, 1)));
        }
    }
    EXPECT_GT(stopped, 100U);
}

} // namespace bug_disk_test
} // namespace promtact::raft_store
