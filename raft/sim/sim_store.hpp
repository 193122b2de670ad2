// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The disk of a member. As a model: batches become durable in their order, each some ticks after it
// was begun, and a crash keeps any prefix of what the one under way writes. Or the real store on a
// simulated disk: then the image is what it proved and what it found. All that a member asks of a
// store is here.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.hpp>
#include <promtact/raft/memory_store.hpp>

#include "settings.hpp"
#include "wal_disk.hpp"

namespace promtact::raft_sim {

/// What happens to a store at its next start. The numbers are random bits that choose how.
struct StartFaults {
    bool tear = false; // the model store reports a possible loss, and has lost nothing
    std::optional<std::uint64_t> corrupt{};   // the end of the log has decayed
    std::optional<std::uint64_t> interrupt{}; // power fails again during recovery
};

class SimStore {
  public:
    SimStore(const Settings& settings, raft::NodeId id, raft::Image image)
        : sync_ticks_max_(settings.sync_ticks_max), forgets_(settings.disks_forget),
          syncs_(settings.seed, Purpose::disk_fault, id),
          tears_(settings.seed, Purpose::disk_tear, id) {
        if (settings.wal)
            wal_ = std::make_unique<WalDisk>(settings, id, image.snapshot.configuration);
        reopen(std::move(image));
    }
    /// Only at rest: a vector of members asks for it.
    SimStore(const SimStore& other)
        : sync_ticks_max_(other.sync_ticks_max_), forgets_(other.forgets_), syncs_(other.syncs_),
          tears_(other.tears_), now_(other.now_), batches_(other.batches_) {
        PROMTACT_ASSERT(other.due_.empty());
        PROMTACT_ASSERT(!other.wal_);
        reopen(other.image());
    }
    SimStore& operator=(const SimStore&) = delete;
    ~SimStore() = default;

    /// What a process that starts finds.
    struct Start {
        bool opened = true;
        /// A durable term or vote is gone, or entries are gone and the store does not report it.
        bool lost = false;
        bool shortened = false;                     // durable entries are gone
        bool lost_snapshot = false;                 // an older one has taken its place
        std::optional<std::uint32_t> incarnation{}; // as the store counts them
    };
    Start start(const StartFaults& faults = {});

    void begin(const raft::Output& out) {
        const auto begun = store_->begin(out);
        PROMTACT_ASSERT(begun.has_value()); // this store does not fail
        if (wal_) {
            if (!wal_->stopped()) static_cast<void>(wal_->store().begin(out)); // stopped() tells
            return;
        }
        const std::uint64_t last = due_.empty() ? now_ : due_.back();
        due_.push_back(std::max(last, now_ + syncs_.between({++batches_}, 0, sync_ticks_max_)));
        complete();
    }
    /// An error has stopped it; only a start helps.
    [[nodiscard]] bool stopped() const noexcept { return wal_ && wal_->stopped(); }
    [[nodiscard]] std::optional<raft::Durable> next() {
        if (wal_) return next_of_wal();
        if (!store_->has_proof()) return std::nullopt; // asked after every message
        const auto proof = store_->next();
        PROMTACT_ASSERT(proof.has_value());
        return *proof;
    }
    void tick() {
        ++now_;
        if (wal_) return wal_->tick();
        complete();
    }
    /// Of the batch under way some parts are kept, of the others nothing.
    void crash() {
        kept_.clear();
        if (wal_) return crash_wal();
        if (store_->pending() > 0) {
            store_->complete_in_part(
                static_cast<std::size_t>(tears_.between({batches_}, 0, parts_max)));
        }
        due_.clear();
        reopen(raft::Image(forgets_ && before_ ? *before_ : image()));
    }
    /// A snapshot made here takes the place of the one before, which is kept while somebody is
    /// being sent it: `oldest` is the first that is needed. False when the store does not take it
    /// now.
    bool
    save_snapshot(const raft::SnapshotMeta& meta, std::vector<std::byte> state, raft::Index oldest);
    void release(raft::Index through) {
        store_->release(through);
        if (!stopped() && wal_) wal_->store().release(through);
    }
    /// The state of the newest snapshot, or of one that has arrived; nothing when it is not whole.
    std::optional<std::vector<std::byte>> state() {
        return wal_ ? wal_->state() : std::optional(image().state);
    }
    std::optional<std::vector<std::byte>> arrived(const raft::SnapshotMeta& meta) {
        if (wal_) return wal_->arrived(meta);
        if (image().partial_state.size() != meta.bytes) return std::nullopt;
        return image().partial_state;
    }
    /// Puts the bytes into a chunk. Errors: not_found when its snapshot is here no longer; any
    /// other when it cannot be read
    Result<void> fill(raft::Message& message);
    [[nodiscard]] std::size_t under_way() const noexcept {
        return wal_ ? store_->pending() : due_.size();
    }
    /// ": " and what stopped the store, or nothing.
    [[nodiscard]] std::string trouble() const { return wal_ ? wal_->trouble() : std::string(); }
    /// The simulated disk, of the real store.
    [[nodiscard]] engine::SimDisk* disk() noexcept { return wal_ ? &wal_->disk() : nullptr; }

    /// What the disk holds.
    [[nodiscard]] const raft::Image& image() const noexcept { return store_->image(); }

  private:
    void crash_wal();
    /// A batch is written in so many parts at most.
    static constexpr std::uint64_t parts_max = 8;

    struct Kept {
        raft::SnapshotMeta meta{};
        std::vector<std::byte> state{};
    };
    Start start_model(const StartFaults& faults);
    std::optional<raft::Durable> next_of_wal();

    void reopen(raft::Image image) {
        store_.emplace(std::move(image));
        store_->held = true;
    }
    void complete() {
        std::size_t durable = 0;
        for (; !due_.empty() && due_.front() <= now_; due_.pop_front())
            ++durable;
        if (durable == 0) return;
        if (forgets_) before_ = image();
        store_->complete(durable);
    }

    std::uint64_t sync_ticks_max_;
    bool forgets_;
    std::optional<raft::Image> before_{}; // the newest batch, of a disk that forgets
    ChoiceStream syncs_;
    ChoiceStream tears_;
    std::optional<raft::MemoryStore> store_{};
    std::deque<std::uint64_t> due_{}; // of each batch under way, in ticks
    std::uint64_t now_ = 0;
    std::uint64_t batches_ = 0; // of all lives: positions of choices
    std::vector<Kept> kept_{};  // older snapshots that are being sent
    std::unique_ptr<WalDisk> wal_{};
    /// Entries and snapshots in flight in a crash since the last start, which the disk may have.
    std::set<std::pair<raft::Term, raft::Index>> in_flight_{};
};

} // namespace promtact::raft_sim
