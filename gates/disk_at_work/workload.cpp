// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/file_storage.hpp>
#include <promtact/gates/bulk_io.hpp>

#include "disk_at_work/workload_internal.hpp"
#include "storage_support/append_log_internal.hpp"
#include "storage_support/checklist_internal.hpp"
#include "storage_support/direct_target_internal.hpp"
#include "storage_support/pause_watch_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace {

using PhaseSpans = std::array<TimeSpan, phases.size()>;

constexpr std::chrono::milliseconds append_rest{10};
// Discards start after the journal commit that frees the blocks.
constexpr std::chrono::milliseconds discard_wait{500};

// Goes through the page cache and (unless it is paced) is synced once, as etcd's snapshots are.
class Snapshot {
  public:
    Snapshot(const GateContext& context, ScratchFile file, const Load& load)
        : context_(context), file_(std::move(file)), load_(load) {
        fill_pattern(chunk_, context.options().seed, MonotonicClock{}.now_ns());
    }

    Result<void> run(Phase phase) {
        switch (phase) {
        case writing:
            return write();
        case syncing:
            return sync();
        case reading:
            return read();
        case deleting:
            return remove();
        }
        PROMTACT_UNREACHABLE();
    }

    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
    [[nodiscard]] bool abandoned() const { return abandoned_; }

  private:
    Result<void> write() {
        const std::uint64_t began = clock_.now_ns();
        while (bytes_ < load_.bytes && !abandoned_) {
            const std::uint64_t before = clock_.now_ns();
            // No two blocks are alike, so that storage cannot deduplicate them.
            for (std::size_t block = 0; block < chunk_.size(); block += 4096)
                store_le<std::uint64_t>(chunk_, block, bytes_);
            PROMTACT_TRY(write_all(file_->fd(), chunk_, "the snapshot"));
            bytes_ += chunk_.size();
            if (load_.paced && bytes_ % piece_bytes == 0) PROMTACT_TRY(sync());
            const std::uint64_t now = clock_.now_ns();
            abandoned_ = now - before >= load_.piece_ns_max || now - began >= load_.write_ns_max;
        }
        return {};
    }

    Result<void> sync() {
        if (::fsync(file_->fd()) != 0) return Error::from_errno(errno, "sync the snapshot");
        return {};
    }

    Result<void> read() {
        static_cast<void>(::posix_fadvise(file_->fd(), 0, 0, POSIX_FADV_DONTNEED));
        static_cast<void>(::posix_fadvise(file_->fd(), 0, 0, POSIX_FADV_SEQUENTIAL));
        for (std::uint64_t at = 0; at < bytes_ && !abandoned_; at += chunk_.size()) {
            const std::uint64_t before = clock_.now_ns();
            const std::int64_t got = transfer_at(file_->fd(), IoKind::read, chunk_, at);
            if (got < 0) return Error::from_errno(static_cast<int>(-got), "read the snapshot");
            if (got != std::ssize(chunk_) || load_le<std::uint64_t>(chunk_, 0) != at)
                return Error{Errc::io, 0, "the snapshot differs at byte " + std::to_string(at)};
            abandoned_ = clock_.now_ns() - before >= load_.piece_ns_max;
        }
        return {};
    }

    Result<void> remove() {
        file_.reset();
        // host_health reports a filesystem that cannot do this.
        static_cast<void>(sync_directory(target_directory(context_)).has_value());
        if (!is_trial(context_.options())) std::this_thread::sleep_for(discard_wait);
        return {};
    }

    const GateContext& context_;
    std::optional<ScratchFile> file_;
    Load load_;
    std::uint64_t bytes_ = 0; // written so far
    bool abandoned_ = false;
    MonotonicClock clock_{};
    std::vector<std::byte> chunk_ = std::vector<std::byte>(mebibyte);
};

void add_syncs(
    const std::vector<TimeSpan>& syncs, const PhaseSpans& spans, const PauseWatch& watch,
    Round& round) {
    for (const TimeSpan sync : syncs) {
        const auto shared = [&](Phase one) { return spans[one].overlap(sync); };
        const Phase phase = std::ranges::max(phases, {}, shared);
        round.log_ns[phase].record(sync.length());
        if (sync.length() > round.slowest.took_ns)
            round.slowest = {sync.length(), watch.paused_in(sync), phase};
    }
}

} // namespace

Result<Round> run_round(const GateContext& context, const Load& load) {
    PROMTACT_ASSERT(load.bytes > 0);
    PROMTACT_ASSERT(load.bytes % mebibyte == 0);
    PROMTACT_TRY_ASSIGN(ScratchFile log_file, ScratchFile::create(target_directory(context)));
    PROMTACT_TRY_ASSIGN(ScratchFile file, ScratchFile::create(target_directory(context)));
    Snapshot snapshot(context, std::move(file), load);
    const MonotonicClock clock;
    const PauseWatch watch;
    BackgroundLog log(std::move(log_file), {.rest = append_rest, .injected = load.injected});
    Round round{.paced = load.paced};
    PhaseSpans spans{};
    for (const Phase phase : phases) {
        spans[phase].from_ns = clock.now_ns();
        context.step(phase_names[phase] + (" a snapshot of " + size_text(load.bytes)));
        PROMTACT_TRY(snapshot.run(phase));
        spans[phase].to_ns = clock.now_ns();
        round.took_ns[phase] = spans[phase].length();
    }
    PROMTACT_TRY_ASSIGN(const std::vector<TimeSpan> syncs, log.finish());
    spans[deleting].to_ns = clock.now_ns();
    add_syncs(syncs, spans, watch, round);
    round.bytes = snapshot.bytes();
    round.abandoned = snapshot.abandoned();
    return round;
}

} // namespace promtact::gates::disk_at_work
