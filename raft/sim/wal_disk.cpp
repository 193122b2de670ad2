// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "wal_disk.hpp"

#include <algorithm>
#include <utility>

namespace promtact::raft_sim {
namespace {

constexpr std::uint64_t tick_ns = 1'000'000;
constexpr int open_rounds_max = 10'000; // each ends all that is in flight

/// Writes tear between sectors.
StorageLimits limits() {
    StorageLimits limits = engine::SimDiskOptions{}.limits;
    limits.atomic_bytes = 512;
    return limits;
}

/// Small pieces of everything, so that a short run comes by every boundary.
raft_store::StoreOptions options_of(raft::NodeId id, const raft::Configuration& first) {
    raft_store::StoreOptions options{.member = id, .create = true, .first = first};
    options.log.segment_bytes = 16 * wal::block_bytes;
    options.log.frame_bytes_max = 2 * wal::block_bytes;
    options.log.zero_chunk_bytes = 4 * wal::block_bytes;
    options.log.space_retry_ns = 10 * tick_ns;
    options.log.scan.chunk_bytes = 16 * wal::block_bytes;
    options.image_chunk_bytes = wal::snapshot_chunk_bytes_min;
    options.snapshot_files = 16; // the log uses those below
    return options;
}

std::optional<std::vector<std::byte>> all_of(Result<wal::SnapshotReader> reader) {
    if (!reader) return std::nullopt;
    std::vector<std::byte> state;
    while (true) {
        const auto piece = reader->next();
        if (!piece) return std::nullopt;
        if (!*piece) return state;
        state.insert(state.end(), (**piece).begin(), (**piece).end());
    }
}

} // namespace

WalDisk::WalDisk(const Settings& settings, raft::NodeId id, const raft::Configuration& first)
    : disk_(
          pool_, {.seed = settings.seed,
                  .node = NodeId(static_cast<std::uint32_t>(id)),
                  .limits = limits(),
                  .max_delay = settings.sync_ticks_max / 2, // a batch is a write and a sync
                  .tick_ns = tick_ns}),
      options_(options_of(id, first)) {
    options_.suspect_every_crash = settings.suspect_crashes;
}

void WalDisk::kill() noexcept {
    if (!stopped()) {
        tail_segment_ = store_->log().segments().back().segment;
        tail_block_ = store_->log().segments().back().end_block;
    }
    store_.reset();
}

void WalDisk::corrupt_tail(std::uint64_t draw) {
    constexpr std::uint64_t block_bits = 8 * std::uint64_t{wal::block_bytes};
    const std::uint64_t blocks = std::min(tail_block_, 1 + draw % 3);
    const std::uint64_t bit = (draw >> 8) % ((draw & 4) != 0 ? 1024 : block_bits); // or the header
    for (std::uint64_t block = tail_block_ - blocks; block < tail_block_; ++block)
        disk_.flip(wal::segment_name(tail_segment_), block * block_bits + bit);
}

void WalDisk::open_and_crash(std::uint64_t draw) {
    begin_open();
    std::uint64_t writes = draw / 2 % (draw % 2 == 0 ? 4 : 12); // the first few cover the old tail
    for (int i = 0; i < open_rounds_max && store_->state() == raft_store::WalStore::State::opening;
         ++i) {
        disk_.hurry();
        pump();
        if (!disk_.model().pending().empty() && writes-- == 0) break;
    }
    disk_.crash();
    kill();
}

void WalDisk::begin_open() {
    store_.reset();
    split_.emplace(disk_);
    arena_.assign(raft_store::WalStore::arena_bytes(options_), std::byte{0});
    ++options_.log.entropy;
    store_.emplace(split_->first(), split_->second(), options_, arena_);
}

std::optional<raft::Recovered> WalDisk::open() {
    begin_open();
    for (int i = 0; i < open_rounds_max && store_->state() == raft_store::WalStore::State::opening;
         ++i) {
        disk_.hurry();
        pump();
    }
    if (stopped()) return std::nullopt;
    return store_->take_recovered();
}

std::string WalDisk::trouble() const {
    const bool failed = store_ && store_->state() == raft_store::WalStore::State::failed;
    return failed ? ": " + store_->error().context : std::string();
}

void WalDisk::pump() {
    if (store_) store_->pump(now_ * tick_ns);
}

std::optional<std::vector<std::byte>> WalDisk::state() {
    if (stopped()) return std::nullopt;
    if (store_->snapshots().newest().index == 0) return std::vector<std::byte>{};
    return all_of(store_->snapshots().read());
}

std::optional<std::vector<std::byte>> WalDisk::arrived(const raft::SnapshotMeta& meta) {
    if (stopped()) return std::nullopt;
    return all_of(store_->snapshots().received(meta));
}

bool WalDisk::save(const raft::SnapshotMeta& meta, std::span<const std::byte> state) {
    if (stopped()) return false;
    raft_store::Snapshots& snapshots = store_->snapshots();
    return snapshots.begin(meta) && snapshots.write(state) && snapshots.finish();
}

} // namespace promtact::raft_sim
