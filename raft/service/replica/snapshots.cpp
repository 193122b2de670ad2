// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writing, sending and installing snapshots, and streaming backups from them.
//
// The snapshot store has a blocking interface. Each call into it from this file runs the event loop
// while it waits for the disk, so any other member function can run in the middle of such a call.
// Those functions therefore only queue snapshot work, and never end a backup or replace state_.
#include <promtact/base/error_text.hpp>
#include <promtact/base/log.hpp>

#include "replica/replica.hpp"

namespace promtact::service {
namespace {

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;
constexpr std::uint64_t snapshot_log_bytes = 16 * mebibyte;
constexpr std::uint64_t snapshot_wal_segments = 16;
constexpr std::uint64_t retained_log_bytes = 64 * mebibyte;

} // namespace

bool Replica::run_snapshot_io() {
    if (failure_ || snapshot_output_due_ || snapshot_batch_ > durable_batch_) return false;
    disk_->snapshot_files().while_waiting = [this] { network_.run_once(); };
    const Result<bool> worked = snapshot_step();
    disk_->snapshot_files().while_waiting = nullptr;
    if (!worked) stop_on(worked.error());
    return !worked || *worked;
}

Result<bool> Replica::snapshot_step() {
    // These two hand the snapshot files to the store, so nothing may follow them in this step.
    if (received_) {
        PROMTACT_TRY(install_received());
        return true;
    }
    if (chunk_to_receive_ && store().has_room()) {
        core_.step(*std::exchange(chunk_to_receive_, std::nullopt));
        snapshot_output_due_ = true;
        return true;
    }
    PROMTACT_TRY_ASSIGN(bool worked, backup_step());
    for (std::size_t count = chunks_to_send_.size(); count > 0; --count) {
        PROMTACT_TRY(send_chunk());
        worked = true;
    }
    if (compaction_due()) {
        PROMTACT_TRY(core_.compact(*std::exchange(uncompacted_, std::nullopt)));
        worked = true;
    }
    if (!writing_snapshot_ && !snapshot_due()) return worked;
    if (const auto written = write_snapshot_piece(); !written)
        PROMTACT_TRY(abandon_snapshot(written.error()));
    return true;
}

/// Whether the log has grown by 1/divisor of what triggers a snapshot. Every trigger scales with
/// the size of the state, which keeps snapshots a bounded share of all writing.
bool Replica::log_has_grown(std::uint64_t divisor) const {
    const std::uint64_t state = store().snapshots().newest().bytes;
    const std::uint64_t bytes = growth_.bytes * divisor;
    // Small batches are padded to whole blocks, so the WAL can be far larger than its entries.
    const std::uint64_t wal = (store().log().stats().bytes_written - growth_.wal_mark) * divisor;
    if (bytes >= std::max(snapshot_log_bytes, state)) return true;
    if (wal >= std::max(snapshot_wal_segments * cluster_.segment_bytes, 2 * state)) return true;
    return cluster_.snapshot_entries && growth_.entries * divisor >= *cluster_.snapshot_entries &&
           4 * bytes + mebibyte >= state;
}

bool Replica::backup_needs_snapshot() const {
    return backup_ && backup_->index > store().snapshots().newest().index;
}

bool Replica::snapshot_due() const {
    // The store keeps two snapshots. A third would delete the one that the core still sends.
    if (uncompacted_ || shutdown_deadline_) return false;
    if (!log_has_grown(1) && !backup_needs_snapshot() && !store().log().disk_full()) return false;
    return now() >= snapshot_retry_ && core_.snapshot_at(state_.machine.applied());
}

/// Keeps the log while a live follower needs it. Otherwise a follower that installs one snapshot
/// under load would find the entries after it gone, and be sent the next, without end.
bool Replica::compaction_due() const {
    if (!uncompacted_) return false;
    if (store().log().disk_full() || growth_.bytes > retained_log_bytes + 4 * uncompacted_->bytes)
        return true;
    for (const raft::Progress& follower : core_.followers()) {
        const bool alive =
            network_.connected(follower.id) && follower.silent < 4ULL * cluster_.election_ticks;
        if (alive && follower.match < uncompacted_->index && !backup_needs_snapshot()) return false;
    }
    // A short grace period spares a snapshot transfer after a restart or a change of leader.
    return log_has_grown(4) || backup_needs_snapshot() ||
           now() > snapshot_began_ + 10 * election_timeout();
}

Result<void> Replica::write_snapshot_piece() {
    raft_store::Snapshots& files = store().snapshots();
    if (!std::exchange(writing_snapshot_, true)) {
        snapshot_began_ = now();
        growth_ = {.wal_mark = store().log().stats().bytes_written};
        state_.begin_snapshot();
        return files.begin(*core_.snapshot_at(state_.machine.applied()));
    }
    if (const auto piece = state_.read_snapshot(); !piece.empty()) return files.write(piece);
    PROMTACT_TRY_ASSIGN(uncompacted_, files.finish());
    writing_snapshot_ = false;
    ++snapshots_written_;
    if (store().log().disk_full()) snapshot_retry_ = now() + std::chrono::seconds(1);
    log_event(
        LogLevel::info, "snapshot written",
        {{"index", uncompacted_->index},
         {"bytes", uncompacted_->bytes},
         {"took_ms", (now() - snapshot_began_) / std::chrono::milliseconds(1)}});
    return {};
}

Result<void> Replica::abandon_snapshot(const Error& why) {
    const bool superseded = why.code == Errc::busy || why.code == Errc::cancelled;
    const bool full = why.code == Errc::no_space || why.code == Errc::short_write;
    if (!superseded && !full) return why;
    writing_snapshot_ = false;
    state_.machine.end_snapshot();
    snapshot_retry_ = now() + std::chrono::seconds(1);
    log_event(LogLevel::warn, "snapshot abandoned", {{"reason", describe(why)}});
    if (backup_needs_snapshot()) backup_->failure = "cannot write a snapshot: " + describe(why);
    // Starting an empty snapshot deletes the partial one, whose space the WAL needs more.
    if (const auto meta = core_.snapshot_at(state_.machine.applied()); full && meta)
        static_cast<void>(store().snapshots().begin(*meta).has_value());
    return {};
}

Result<void> Replica::send_chunk() {
    raft::Message message = std::move(chunks_to_send_.extract(chunks_to_send_.begin()).mapped());
    if (!network_.connected(message.to)) return {};
    auto filled = store().snapshots().fill(message);
    if (filled) {
        send(message);
    } else if (filled.error().code == Errc::not_found) {
        core_.snapshot_unavailable(message.to);
    } else if (filled.error().code != Errc::busy) { // after busy, the core asks again
        return filled;
    }
    return {};
}

Result<void> Replica::install_received() {
    const raft::SnapshotMeta meta = *std::exchange(received_, std::nullopt);
    auto loaded = load_state(store().snapshots().received(meta));
    if (loaded && loaded->machine.applied() != meta.index)
        loaded = Error{Errc::corrupt, 0, "the state is not that of the announced index"};
    if (!loaded) {
        if (loaded.error().code == Errc::io || loaded.error().code == Errc::format)
            return loaded.error();
        log_event(LogLevel::warn, "snapshot rejected", {{"reason", describe(loaded.error())}});
        core_.install_failed(meta.index);
        return {};
    }
    if (!core_.install(meta.index)) return {};
    snapshot_output_due_ = true;
    state_ = std::move(*loaded);
    addresses_ = state_.addresses;
    writing_snapshot_ = false;
    uncompacted_.reset();
    growth_ = {.wal_mark = store().log().stats().bytes_written};
    log_event(LogLevel::info, "snapshot installed", {{"index", meta.index}, {"bytes", meta.bytes}});
    return {};
}

void Replica::begin_backup(const Caller& caller) {
    const raft::Index applied = state_.machine.applied();
    if (backup_) return reject(caller, Status::unavailable, "another backup is in progress");
    if (core_.snapshot().index == 0 && !core_.snapshot_at(applied))
        return reject(caller, Status::unavailable, "this member has no state yet");
    backup_ = BackupStream{
        .connection = caller.connection, .index = applied, .used = now(), .waiting = caller};
}

void Replica::continue_backup(const Caller& caller, std::uint64_t offset) {
    if (!backup_ || backup_->connection != caller.connection || backup_->waiting ||
        backup_->offset != offset) {
        return reject(caller, Status::invalid, "no backup is at this offset on this connection");
    }
    backup_->waiting = caller;
    backup_->used = now();
}

Result<bool> Replica::backup_step() {
    if (!backup_) return false;
    BackupStream& stream = *backup_;
    const Time idle = now() - stream.used;
    if (!stream.waiting) {
        if (network_.congested(stream.connection) || idle > std::chrono::minutes(1))
            backup_.reset();
        return false;
    }
    wire::Response response{.more = true};
    if (!stream.failure.empty()) {
        response = {.status = Status::unavailable, .message = stream.failure};
    } else if (backup_needs_snapshot()) {
        if (idle < std::chrono::milliseconds(200))
            return false; // then tell the client to ask again
    } else {
        if (!stream.reader) {
            PROMTACT_TRY_ASSIGN(stream.reader, store().snapshots().read());
            const wal::SnapshotInfo& info = stream.reader->info();
            stream.encoder.emplace(directory_.identity().cluster, info.index, info.term);
        }
        PROMTACT_TRY_ASSIGN(const auto piece, stream.reader->next());
        response.value = stream.encoder->encode(piece.value_or(std::span<const std::byte>()));
        response.more = piece.has_value();
        stream.offset += response.value.size();
    }
    const Caller caller = *std::exchange(stream.waiting, std::nullopt);
    if (!response.more) backup_.reset();
    respond(caller, std::move(response));
    return true;
}

} // namespace promtact::service
