// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Workloads on the log, the Raft store and the snapshot store.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

#include <promtact/base/choice.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/file_storage.hpp>
#include <promtact/store/wal_store.hpp>
#include <promtact/uring/uring_storage.hpp>
#include <promtact/wal/fault_storage.hpp>
#include <promtact/wal/log.hpp>
#include <promtact/wal/snapshot_store.hpp>

#include "power_cut/subjects_internal.hpp"

namespace promtact::gates::power_cut {
namespace {

constexpr std::uint64_t small_segment_bytes = 64 << 10;

// The id determines both the length and the bytes.
std::vector<std::byte> content_of(std::uint64_t id, std::uint64_t bytes_max = 6000) {
    const ChoiceStream stream(id, Purpose::workload, 0);
    std::vector<std::byte> bytes(8 + stream.below({}, bytes_max));
    for (std::size_t at = 0; at < bytes.size(); ++at)
        bytes[at] = static_cast<std::byte>(stream.bits({at}));
    return bytes;
}

// The log's flusher thread does not see ScopedSysCalls, so its syncs are omitted here.
class WithoutDataSyncs final : public Storage {
  public:
    explicit WithoutDataSyncs(std::unique_ptr<Storage> files)
        : files_(std::move(files)), faults_(*files_, 0) {
        faults_.add(
            {.kind = IoKind::sync_data, .count = UINT64_MAX, .fault = wal::StorageFault::lost});
    }
    [[nodiscard]] StorageLimits limits() const override { return faults_.limits(); }
    bool submit(const IoOp& op) override { return faults_.submit(op); }
    std::size_t poll(std::span<IoDone> done) override { return faults_.poll(done); }
    std::size_t wait(std::span<IoDone> done, std::uint64_t timeout_ns) override {
        return faults_.wait(done, timeout_ns);
    }

  private:
    std::unique_ptr<Storage> files_;
    wal::FaultStorage faults_;
};

class LogWorkload final : public Workload {
  public:
    enum class Groups : std::uint8_t { small, large };

    LogWorkload(Rig& rig, bool omit_syncs, Groups groups)
        : rig_(rig), omit_syncs_(omit_syncs), large_(groups == Groups::large) {}

    Result<void> recover(const std::filesystem::path& directory, std::uint64_t boot) override {
        PROMTACT_TRY_ASSIGN(log_, open(directory, boot));
        std::map<wal::Lsn, std::vector<std::byte>> found;
        PROMTACT_TRY(log_->read(log_->first_live(), log_->durable(), [&](const auto& record) {
            found[record.lsn].assign(record.payload.begin(), record.payload.end());
        }));
        for (const auto& [lsn, record] : records_) {
            if (record.promised && !found.contains(lsn))
                return require(false, "acknowledged record " + std::to_string(lsn) + " was lost");
        }
        for (const auto& [lsn, payload] : found) {
            const auto record = records_.find(lsn);
            const std::string name = "record " + std::to_string(lsn);
            PROMTACT_TRY(require(record != records_.end(), name + " came back after its removal"));
            PROMTACT_TRY(require(payload == payload_of(record->second.id), name + " has changed"));
        }
        if (!rig_.powered()) return {};
        // What a completed recovery has shown is final.
        std::erase_if(records_, [&](const auto& record) {
            return record.first >= released_ && !found.contains(record.first);
        });
        for (auto& [lsn, record] : records_)
            record.promised = lsn >= released_;
        return {};
    }

    Result<void> write() override {
        PROMTACT_TRY(
            !large_             ? append_burst()
            : rig_.draw(2) == 0 ? append_from_threads()
                                : append_from_callbacks());
        if (!rig_.powered()) return {};
        if (log_->last() < released_ + 2 * records_kept)
            return rig_.draw(6) == 0 ? truncate() : Result<void>();
        released_ = log_->last() - records_kept;
        for (auto& [lsn, record] : records_)
            record.promised = record.promised && lsn >= released_;
        return log_->release_prefix(released_);
    }

    void stop() override { log_.reset(); }

  private:
    static constexpr std::uint64_t records_kept = 16;
    struct Record {
        std::uint64_t id = 0;
        bool promised = false; // otherwise it may be there or not
    };

    Result<std::unique_ptr<wal::Log>>
    open(const std::filesystem::path& directory, std::uint64_t boot) const {
        constexpr std::array engines{
            wal::Engine::pwrite, wal::Engine::inline_sync, wal::Engine::buffered,
            wal::Engine::ring_sync};
        wal::LogConfig config{
            .log = {.open = wal::LogOptions::Open::either, .segment_bytes = small_segment_bytes},
            .only = engines[boot % engines.size()]};
        if (large_) {
            config.log.segment_bytes = 2U << 20;
            config.only = boot % 2 == 1 ? wal::Engine::inline_sync : wal::Engine::ring_sync;
        }
        if (!omit_syncs_) return wal::Log::open(directory / "log", config);
        const auto make = [&](std::span<std::byte>) -> Result<std::unique_ptr<Storage>> {
            PROMTACT_TRY_ASSIGN(auto files, FileStorage::open(directory, {}));
            return std::unique_ptr<Storage>(std::make_unique<WithoutDataSyncs>(std::move(files)));
        };
        return wal::Log::open(make, config);
    }

    // Several frames are in flight, and the cut can come between their acknowledgements.
    Result<void> append_burst() {
        const auto on_outcome = [this](wal::Lsn lsn, wal::Log::Outcome outcome) {
            if (outcome == wal::Log::Outcome::durable && rig_.powered()) acknowledged_ = lsn;
        };
        const wal::Lsn first = log_->last() + 1;
        acknowledged_ = 0;
        for (std::uint64_t left = rig_.draw(5); left > 0; --left) {
            PROMTACT_TRY_ASSIGN(
                const wal::Lsn lsn,
                log_->append_for(content_of(++ids_), {}, on_outcome, std::chrono::seconds(30)));
            records_[lsn] = {.id = ids_};
        }
        PROMTACT_TRY_ASSIGN(const wal::Lsn last, log_->append_durable(content_of(++ids_)));
        const wal::Lsn acknowledged = rig_.powered() ? last : acknowledged_.load();
        records_[last] = {.id = ids_};
        for (auto at = records_.lower_bound(first); at != records_.end(); ++at) {
            if (at->first > acknowledged) break;
            at->second.promised = true;
            ++rig_.tally.acknowledged;
        }
        return {};
    }

    std::vector<std::byte> payload_of(std::uint64_t id) const {
        if (!large_) return content_of(id);
        const std::vector<std::byte> piece = content_of(id, 1000);
        std::vector<std::byte> payload;
        while (payload.size() < 16384)
            payload.insert(payload.end(), piece.begin(), piece.end());
        return payload;
    }

    void note(wal::Lsn lsn, std::uint64_t id, bool durable) {
        const std::lock_guard lock(mutex_);
        const bool promised = durable && rig_.powered();
        records_[lsn] = {.id = id, .promised = promised};
        rig_.tally.acknowledged += promised ? 1 : 0;
    }

    // The threads copy their records into one frame at the same time.
    Result<void> append_from_threads() {
        const auto append = [this]() -> Result<void> {
            for (int i = 0; i < 3; ++i) {
                const std::uint64_t id = ++ids_;
                PROMTACT_TRY_ASSIGN(const wal::Lsn lsn, log_->append_durable(payload_of(id)));
                note(lsn, id, true);
            }
            return {};
        };
        std::array<Result<void>, 4> results{};
        std::array<std::jthread, results.size()> threads{};
        for (std::size_t i = 0; i < threads.size(); ++i)
            threads[i] = std::jthread([&, i] { results[i] = append(); });
        threads = {};
        for (const Result<void>& result : results)
            PROMTACT_TRY(result);
        return {};
    }

    // One callback appends a group, whose callbacks append the next.
    Result<void> append_from_callbacks() {
        PROMTACT_TRY(chain(0));
        std::unique_lock lock(mutex_);
        chain_ended_.wait(lock, [this] { return chained_ == 0; });
        if (const auto error = log_->poison()) return *error;
        return {};
    }

    Result<void> chain(int group) {
        const std::uint64_t id = ++ids_;
        const auto on_outcome = [this, id, group](wal::Lsn lsn, wal::Log::Outcome outcome) {
            note(lsn, id, outcome == wal::Log::Outcome::durable);
            for (int left = group == 0 ? 16 : group < 3 ? 1 : 0; left > 0; --left)
                static_cast<void>(chain(group + 1)); // a callback cannot wait for room
            const std::lock_guard lock(mutex_);
            if (--chained_ == 0) chain_ended_.notify_one();
        };
        const std::lock_guard lock(mutex_);
        const std::chrono::seconds patience(group == 0 ? 30 : 0);
        PROMTACT_TRY(log_->append_for(payload_of(id), {}, on_outcome, patience));
        ++chained_;
        return {};
    }

    Result<void> truncate() {
        const wal::Lsn keep = log_->last() - 1;
        const Result<wal::Lsn> done = log_->truncate_suffix(keep);
        // busy: the next segment is not ready, and nothing was truncated.
        if (!done) return done.error().code == Errc::busy ? Result<void>() : done.error();
        for (auto at = records_.upper_bound(keep); at != records_.end(); ++at)
            at->second.promised = false;
        if (rig_.powered()) records_.erase(records_.upper_bound(keep), records_.end());
        return {};
    }

    Rig& rig_;
    bool omit_syncs_;
    bool large_;
    std::mutex mutex_{}; // guards chained_, and records_ and the tally during a large group
    std::condition_variable chain_ended_{};
    std::uint32_t chained_ = 0; // appends whose callback has not ended
    std::map<wal::Lsn, Record> records_{};
    wal::Lsn released_ = 0;
    std::atomic<std::uint64_t> ids_{0};
    std::atomic<wal::Lsn> acknowledged_{0};
    std::unique_ptr<wal::Log> log_{};
};

// Each batch has a new term, a vote that follows from it, and one entry.
class StoreWorkload final : public Workload {
  public:
    explicit StoreWorkload(Rig& rig) : rig_(rig) {}

    Result<void> recover(const std::filesystem::path& directory, std::uint64_t boot) override {
        PROMTACT_TRY(open(directory, boot % 2 == 1));
        const raft::Recovered found = store_->take_recovered();
        term_ = found.hard.term;
        last_ = 0;
        for (const raft::Entries& run : found.entries) {
            for (const raft::Entry& entry : run) {
                ++last_;
                PROMTACT_TRY(require(
                    entry.index == last_ && std::ranges::equal(entry.data, content_of(entry.term)),
                    "entry " + std::to_string(last_) + " has changed"));
            }
        }
        PROMTACT_TRY(require(term_ >= promised_term_, "an acknowledged term was lost"));
        PROMTACT_TRY(require(found.hard.vote == vote_in(term_), "the vote has changed"));
        PROMTACT_TRY(require(last_ >= promised_last_, "an acknowledged entry was lost"));
        PROMTACT_TRY(require(store_->incarnation() > incarnation_, "an incarnation was reused"));
        if (rig_.powered()) incarnation_ = store_->incarnation();
        batches_ = 0;
        return {};
    }

    Result<void> write() override {
        raft::Output batch;
        batch.id = {store_->incarnation(), ++batches_};
        ++term_;
        batch.hard_state = raft::HardState{.term = term_, .vote = vote_in(term_)};
        if (rig_.draw(2) == 0) {
            const std::vector<std::byte> data = content_of(term_);
            raft::EntriesBuilder builder(++last_, 1, data.size());
            builder.push(term_, raft::EntryKind::command, data);
            batch.entries = {builder.build()};
        }
        PROMTACT_TRY(store_->begin(batch));
        PROMTACT_TRY(pump_until([this] { return store_->next().value_or(std::nullopt); }));
        if (!rig_.powered()) return {};
        promised_term_ = term_;
        promised_last_ = last_;
        ++rig_.tally.acknowledged;
        return {};
    }

    void stop() override {
        if (store_ && store_->state() == State::ready) {
            store_->close();
            static_cast<void>(
                pump_until([this] { return store_->state() == State::closed; }).has_value());
        }
        store_.reset();
        log_files_.reset();
        snapshot_files_.reset();
    }

  private:
    using State = raft_store::WalStore::State;

    static raft::NodeId vote_in(raft::Term term) {
        return term == 0 ? raft::no_node : 1 + term % 3;
    }

    Result<void> open(const std::filesystem::path& directory, bool ring) {
        raft_store::StoreOptions options{
            .cluster = {std::byte{1}},
            .member = 1,
            .create = incarnation_ == 0,
            .first = raft::make_configuration({1, 2, 3})};
        options.log.segment_bytes = small_segment_bytes;
        options.log.uuid = {std::byte{1}};
        options.log.entropy = rig_.draw(UINT64_MAX);
        arena_ = wal::AlignedBytes(raft_store::WalStore::arena_bytes(options), wal::block_bytes);
        if (ring) {
            PROMTACT_TRY_ASSIGN(log_files_, uring::UringStorage::open(directory, {}));
        } else {
            PROMTACT_TRY_ASSIGN(log_files_, FileStorage::open(directory, {}));
        }
        PROMTACT_TRY_ASSIGN(snapshot_files_, FileStorage::open(directory, {}));
        store_.emplace(*log_files_, *snapshot_files_, options, arena_.span());
        return pump_until([this] { return store_->state() == State::ready; });
    }

    template <class Done>
    Result<void> pump_until(Done done) {
        const MonotonicClock clock;
        const std::uint64_t deadline = clock.now_ns() + 30'000'000'000;
        for (store_->pump(clock.now_ns()); !done(); store_->pump(clock.now_ns())) {
            if (store_->state() == State::failed) return store_->error();
            if (clock.now_ns() > deadline) return Error{Errc::timeout, 0, "the store is stuck"};
            std::this_thread::sleep_for(std::chrono::microseconds(50));
        }
        return {};
    }

    Rig& rig_;
    raft::Term term_ = 0;
    raft::Index last_ = 0;
    raft::Term promised_term_ = 0;
    raft::Index promised_last_ = 0;
    std::uint32_t incarnation_ = 0;
    std::uint64_t batches_ = 0;
    wal::AlignedBytes arena_{};
    std::unique_ptr<Storage> log_files_{};
    std::unique_ptr<Storage> snapshot_files_{};
    std::optional<raft_store::WalStore> store_{};
};

class SnapshotWorkload final : public Workload {
  public:
    explicit SnapshotWorkload(Rig& rig) : rig_(rig) {}

    Result<void> recover(const std::filesystem::path& directory, std::uint64_t) override {
        PROMTACT_TRY_ASSIGN(files_, FileStorage::open(directory, {}));
        PROMTACT_TRY_ASSIGN(store_, wal::SnapshotStore::open(*files_, {}));
        const wal::SnapshotVerdict& verdict = store_->verdict();
        PROMTACT_TRY(require(verdict.passed_over.empty(), verdict.words()));
        index_ = verdict.newest ? verdict.newest->index : 0;
        PROMTACT_TRY(require(index_ >= promised_, "a committed snapshot was lost"));
        if (index_ == 0) return {};
        PROMTACT_TRY_ASSIGN(auto reader, store_->read());
        std::vector<std::byte> payload;
        for (;;) {
            PROMTACT_TRY_ASSIGN(const auto piece, reader.next());
            if (!piece) break;
            payload.insert(payload.end(), piece->begin(), piece->end());
        }
        if (rig_.powered()) promised_ = index_;
        return require(payload == content_of(index_, payload_bytes_max), "a snapshot has changed");
    }

    Result<void> write() override {
        PROMTACT_TRY_ASSIGN(
            auto writer, store_->write({.index = ++index_, .term = 1, .chunk_bytes = 8192}));
        PROMTACT_TRY(writer.append(content_of(index_, payload_bytes_max)));
        PROMTACT_TRY(writer.commit());
        if (!rig_.powered()) return {};
        promised_ = index_;
        ++rig_.tally.acknowledged;
        return {};
    }

    void stop() override {
        store_.reset();
        files_.reset();
    }

  private:
    static constexpr std::uint64_t payload_bytes_max = 40'000;

    Rig& rig_;
    std::uint64_t index_ = 0;
    std::uint64_t promised_ = 0;
    std::unique_ptr<Storage> files_{};
    std::optional<wal::SnapshotStore> store_{};
};

} // namespace

Result<void> cut_log(Rig& rig, std::uint64_t cuts, bool omit_syncs) {
    LogWorkload workload(rig, omit_syncs, LogWorkload::Groups::small);
    return cut_workload(rig, workload, cuts);
}

Result<void> cut_large_groups(Rig& rig, std::uint64_t cuts) {
    LogWorkload workload(rig, false, LogWorkload::Groups::large);
    return cut_workload(rig, workload, cuts);
}

Result<void> cut_store(Rig& rig, std::uint64_t cuts) {
    StoreWorkload workload(rig);
    return cut_workload(rig, workload, cuts);
}

Result<void> cut_snapshots(Rig& rig, std::uint64_t cuts) {
    SnapshotWorkload workload(rig);
    return cut_workload(rig, workload, cuts);
}

} // namespace promtact::gates::power_cut
