// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The real store of a member, log, snapshots and all, on a disk in virtual time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <promtact/base/storage/split_storage.hpp>
#include <promtact/engine/sim_disk.hpp>
#include <promtact/store/wal_store.hpp>

#include "settings.hpp"

namespace promtact::raft_sim {

class WalDisk {
  public:
    /// first: of a member that is there from the beginning
    WalDisk(const Settings& settings, raft::NodeId id, const raft::Configuration& first);

    /// Begins a life on what the disk holds; that takes no time. Nothing when the store does not
    /// open: it is stopped then.
    std::optional<raft::Recovered> open();
    /// Begins to open the store, and cuts the power after a number of writes that `draw` chooses.
    void open_and_crash(std::uint64_t draw);
    /// Flips a bit in the last blocks of the log as it was at the last crash. Requires: killed
    void corrupt_tail(std::uint64_t draw);
    /// The process is gone; the engine crashes the disk.
    void kill() noexcept;
    /// Requires: open() gave something
    [[nodiscard]] raft_store::WalStore& store() noexcept { return *store_; }
    /// An error stopped it, or it never opened.
    [[nodiscard]] bool stopped() const noexcept {
        return !store_ || store_->state() != raft_store::WalStore::State::ready;
    }
    [[nodiscard]] std::string trouble() const;
    void pump();
    void tick() {
        ++now_;
        pump();
    }

    /// The state of the newest snapshot, or of one that has arrived; nothing when it cannot be
    /// read.
    std::optional<std::vector<std::byte>> state();
    std::optional<std::vector<std::byte>> arrived(const raft::SnapshotMeta& meta);
    /// False when it was not taken: the disk is full, a newer one arrives, the store has stopped.
    bool save(const raft::SnapshotMeta& meta, std::span<const std::byte> state);

    [[nodiscard]] engine::SimDisk& disk() noexcept { return disk_; }
    [[nodiscard]] const engine::SimDisk& disk() const noexcept { return disk_; }

  private:
    void begin_open();

    disk::Pool pool_{512};
    engine::SimDisk disk_;
    raft_store::StoreOptions options_;
    std::vector<std::byte> arena_{};
    std::optional<SplitStorage> split_{};
    std::optional<raft_store::WalStore> store_{};
    std::uint64_t now_ = 0;
    std::uint64_t tail_segment_ = 0; // where the log ended at the last crash
    std::uint64_t tail_block_ = 0;
};

} // namespace promtact::raft_sim
