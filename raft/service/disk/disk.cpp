// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/disk.hpp"

#include <array>
#include <cerrno>

namespace promtact::service {

bool LoopStorage::submit(const IoOp& op) {
    const Ruling ruling = screen ? screen(op) : Ruling::pass;
    if (ruling == Ruling::hold) return false;
    if (ruling == Ruling::stale) stale_.push_back(op.id);
    const bool taken = ruling == Ruling::stale || below->submit(op);
    active = active || taken;
    return taken;
}

std::size_t LoopStorage::poll(std::span<IoDone> done) {
    if (!active) return 0;
    std::size_t count = below->poll(done);
    for (; count < done.size() && !stale_.empty(); stale_.pop_back())
        done[count++] = {stale_.back(), -ESTALE};
    active = count > 0;
    return count;
}

std::size_t LoopStorage::wait(std::span<IoDone> done, std::uint64_t timeout_ns) {
    return yield && yield() ? below->poll(done) : below->wait(done, timeout_ns);
}

Result<std::unique_ptr<Disk>> Disk::open(
    const std::string& directory, raft_store::StoreOptions options, IoMode mode, Host& host) {
    options.log.uuid = host.random_id();
    options.log.entropy = host.random();
    host.scale(options);
    auto disk = std::make_unique<Disk>(host);
    disk->arena_ = wal::AlignedBytes(raft_store::WalStore::arena_bytes(options), wal::block_bytes);
    PROMTACT_TRY_ASSIGN(
        disk->backend_,
        host.open_storage(
            directory, mode, disk->arena_.span(), disk->wal_files_, disk->snapshot_files_));
    disk->store_.emplace(disk->wal_files_, disk->snapshot_files_, options, disk->arena_.span());
    PROMTACT_TRY(disk->pump_while(raft_store::WalStore::State::opening));
    return disk;
}

Disk::~Disk() {
    // After a failure, requests in flight may still refer to the store's names and buffers.
    std::array<IoDone, 16> done{};
    while (wal_files_.below && wal_files_.below->wait(done, 10'000'000'000) > 0) {
    }
}

void Disk::pump() {
    using Store = raft_store::WalStore::State;
    const auto now = static_cast<std::uint64_t>(host_.now().count());
    // A request reaches the kernel only with the poll that follows its submission.
    do {
        store_->pump(now);
    } while (wal_files_.active && store_->state() != Store::failed &&
             store_->state() != Store::closed);
}

Result<void> Disk::pump_while(raft_store::WalStore::State state) {
    for (pump(); store_->state() == state; pump()) {
        host_.await(wal_files_);
        wal_files_.active = true;
    }
    if (store_->state() == raft_store::WalStore::State::failed) return store_->error();
    return {};
}

Result<void> Disk::close() {
    store_->close();
    return pump_while(raft_store::WalStore::State::closing);
}

} // namespace promtact::service
