// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "member.hpp"

#include <array>
#include <random>
#include <utility>

#include <promtact/kv/snapshot_loader.hpp>

using promtact::Errc;
using promtact::FileStorage;
using promtact::Result;
using promtact::raft_store::WalStore;

namespace kv = promtact::kv;
namespace raft = promtact::raft;
namespace wal = promtact::wal;

namespace {

constexpr raft::Index snapshot_every = 200; // entries

Result<kv::StateMachine> load(Result<wal::SnapshotReader> reader) {
    if (!reader) return reader.error();
    kv::SnapshotLoader loader;
    while (true) {
        PROMTACT_TRY_ASSIGN(const auto piece, reader->next());
        if (!piece) return std::move(loader).finish();
        PROMTACT_TRY(loader.feed(*piece));
    }
}

} // namespace

Result<std::unique_ptr<Member>> Member::open(
    const std::filesystem::path& directory, raft::NodeId id,
    const std::optional<raft::Configuration>& first) {
    auto member = std::make_unique<Member>();
    std::filesystem::create_directories(directory / "log");
    std::filesystem::create_directories(directory / "snapshots");
    PROMTACT_TRY_ASSIGN(member->log_files_, FileStorage::open(directory / "log", {}));
    PROMTACT_TRY_ASSIGN(member->snapshot_files_, FileStorage::open(directory / "snapshots", {}));

    promtact::raft_store::StoreOptions options{
        .cluster = {std::byte{0x5A}}, // random for every new cluster of yours
        .member = id,
        .create = first.has_value(),
        .first = first.value_or(raft::Configuration{})};
    options.log.segment_bytes = std::uint64_t{1} << 20; // a service keeps the default
    options.log.entropy = std::random_device{}();
    PROMTACT_TRY(member->open_store(options));

    raft::Options core{.id = id, .incarnation = member->store_->incarnation()};
    core.trailing_entries = 50;
    PROMTACT_TRY_ASSIGN(member->core_, raft::Core::open(core, member->store_->take_recovered()));
    return member;
}

Result<void> Member::open_store(const promtact::raft_store::StoreOptions& options) {
    arena_ = wal::AlignedBytes(WalStore::arena_bytes(options), log_files_->limits().align_memory);
    store_ = std::make_unique<WalStore>(*log_files_, *snapshot_files_, options, arena_.span());
    while (store_->state() == WalStore::State::opening)
        store_->pump(static_cast<std::uint64_t>(clock_.now().count()));
    if (store_->state() == WalStore::State::failed) return store_->error();
    if (store_->snapshots().newest().index == 0) return {};
    PROMTACT_TRY_ASSIGN(machine_, load(store_->snapshots().read()));
    return {};
}

Result<void> Member::turn(const Send& send) {
    store_->pump(static_cast<std::uint64_t>(clock_.now().count()));
    while (core_->has_output() && store_->has_room()) {
        core_->take(out_);
        if (out_.must_persist() && !store_->begin(out_)) core_->storage_failed();
        for (raft::Message& message : out_.messages)
            if (message.chunk == nullptr || fill(message)) send(message);
        PROMTACT_TRY(apply());
    }
    // Also when there is no room: on a full disk this makes it. A service waits between two tries.
    if (machine_.applied() >= core_->snapshot().index + snapshot_every)
        PROMTACT_TRY(make_snapshot());
    const auto proof = store_->next();
    if (!proof) {
        core_->storage_failed(); // the next turn says which proposals and reads have failed
        return proof.error();
    }
    if (*proof) core_->persisted(**proof);
    return {};
}

/// A message with a piece of a snapshot gets the bytes here.
bool Member::fill(raft::Message& message) {
    const auto filled = store_->snapshots().fill(message);
    if (filled) return true;
    if (filled.error().code == Errc::not_found) {
        core_->snapshot_unavailable(message.to);    // a newer one has taken its place
    } else if (filled.error().code != Errc::busy) { // else it is asked for again
        core_->storage_failed();
    }
    return false;
}

Result<void> Member::apply() {
    if (out_.installed) machine_ = *std::exchange(arrived_, std::nullopt);
    for (const raft::Entries& run : out_.apply) {
        for (const raft::Entry& entry : run) {
            if (entry.kind == raft::EntryKind::command) {
                PROMTACT_TRY(machine_.apply(entry.index, entry.data)); // and answer its client
            } else {
                machine_.skip_to(entry.index);
            }
        }
    }
    for (const raft::ReadyRead& read : out_.reads)
        reads_.insert(read.context);
    if (out_.released != 0) store_->release(out_.released);
    if (out_.received) receive_snapshot();
    return {};
}

/// Another member has sent its state, since the entries that are missing here are gone there.
void Member::receive_snapshot() {
    auto machine = load(store_->snapshots().received(*out_.received));
    if (!machine) return core_->install_failed(out_.received->index);
    if (core_->install(out_.received->index)) arrived_ = *std::move(machine);
}

/// Do not copy this for a large state: no heartbeat is sent while a snapshot is written or loaded,
/// so the followers start elections. <promtact/service/server.hpp> does both in the background.
Result<void> Member::make_snapshot() {
    const auto meta = core_->snapshot_at(machine_.applied());
    if (!meta) return {};
    const auto written = write_snapshot(*meta);
    machine_.end_snapshot();
    if (written) return {};
    const Errc why = written.error().code;
    const bool later = why == Errc::busy || why == Errc::cancelled || why == Errc::no_space;
    return later ? Result<void>() : written;
}

Result<void> Member::write_snapshot(const raft::SnapshotMeta& meta) {
    PROMTACT_TRY(store_->snapshots().begin(meta));
    machine_.begin_snapshot();
    std::array<std::byte, 16384> piece;
    while (!machine_.snapshot_done()) {
        const std::size_t bytes = machine_.read_snapshot(piece);
        PROMTACT_TRY(store_->snapshots().write(std::span(piece).first(bytes)));
    }
    PROMTACT_TRY_ASSIGN(const raft::SnapshotMeta durable, store_->snapshots().finish());
    PROMTACT_TRY(core_->compact(durable));
    store_->release(core_->log().base()); // before the next output: a full disk may wait for it
    return {};
}
