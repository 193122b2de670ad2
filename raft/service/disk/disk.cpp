// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/disk.hpp"

#include <poll.h>
#include <sys/eventfd.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/log.hpp>
#ifdef PROMTACT_SERVICE_URING
#include <promtact/uring/uring_storage.hpp>
#endif

#include "disk/thread_storage.hpp"

namespace promtact::service {

bool LoopStorage::submit(const IoOp& op) {
    const bool taken = below->submit(op);
    active = active || taken;
    return taken;
}

std::size_t LoopStorage::poll(std::span<IoDone> done) {
    if (!active) return 0;
    const std::size_t count = below->poll(done);
    active = count > 0;
    return count;
}

std::size_t LoopStorage::wait(std::span<IoDone> done, std::uint64_t timeout_ns) {
    if (!while_waiting) return below->wait(done, timeout_ns);
    while_waiting();
    return below->poll(done);
}

Result<std::unique_ptr<Disk>>
Disk::open(const std::string& directory, raft_store::StoreOptions options, IoMode mode) {
    options.log.uuid = wire::random_cluster_id();
    options.log.entropy = load_le<std::uint64_t>(wire::random_cluster_id(), 0);
    auto disk = std::make_unique<Disk>();
    disk->arena_ = wal::AlignedBytes(raft_store::WalStore::arena_bytes(options), wal::block_bytes);
    PROMTACT_TRY(disk->open_wal_files(directory + "/wal", mode));
    PROMTACT_TRY_ASSIGN(disk->snapshot_files_.below, open_thread_storage(directory + "/snapshots"));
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

Result<void> Disk::open_wal_files(const std::string& directory, IoMode mode) {
    if (mode != IoMode::pwrite) {
#ifdef PROMTACT_SERVICE_URING
        auto ring =
            uring::UringStorage::open(directory, {.arena = arena_.span(), .event_fd = true});
#else
        Result<std::unique_ptr<Storage>> ring =
            Error{Errc::unsupported, 0, "built without io_uring"};
#endif
        if (ring) {
            wal_files_.below = std::move(*ring);
            backend_ = "io_uring";
            return {};
        }
        if (mode == IoMode::uring || ring.error().code == Errc::not_found) return ring.error();
        log_event(
            LogLevel::warn, "io_uring is unavailable, using pwrite and fdatasync",
            {{"reason", describe(ring.error())}});
    }
    PROMTACT_TRY_ASSIGN(wal_files_.below, open_thread_storage(directory));
    return {};
}

void Disk::pump() {
    using Store = raft_store::WalStore::State;
    const std::uint64_t now = MonotonicClock().now_ns();
    // A request reaches the kernel only with the poll that follows its submission.
    do {
        store_->pump(now);
    } while (wal_files_.active && store_->state() != Store::failed &&
             store_->state() != Store::closed);
}

Result<void> Disk::pump_while(raft_store::WalStore::State state) {
    for (pump(); store_->state() == state; pump()) {
        pollfd event{.fd = wal_files_.event_fd(), .events = POLLIN, .revents = 0};
        eventfd_t signals = 0;
        if (::poll(&event, 1, 1) > 0) ::eventfd_read(event.fd, &signals);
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
