// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <optional>
#include <span>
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
// A fast disk writes a piece in a few milliseconds, which the log must not sleep through.
constexpr std::chrono::microseconds piece_rest{250};
constexpr std::size_t block_bytes = 4096;
// Discards start after the journal commit that frees the blocks.
constexpr std::chrono::milliseconds discard_wait{500};

// The log that is judged and, if that may be on another disk, a second one beside the snapshot.
struct Logs {
    struct Slowest {
        std::uint64_t log_ns = 0;
        std::uint64_t beside_ns = 0;
    };

    void set_rest(std::chrono::nanoseconds rest) {
        log.set_rest(rest);
        if (beside) beside->set_rest(rest);
    }
    Slowest take_slowest() {
        const std::uint64_t ns = log.take_slowest_ns();
        return {ns, beside ? std::max(ns, beside->take_slowest_ns()) : ns};
    }

    BackgroundLog log;
    std::optional<BackgroundLog> beside{};
};

// Goes through the page cache and (unless it has pieces) is synced once, as etcd's snapshots are.
class Snapshot {
  public:
    Snapshot(const GateContext& context, ScratchFile file, Logs& logs, Round& round)
        : context_(context), file_(std::move(file)), logs_(logs), round_(round) {
        fill_pattern(chunk_, context.options().seed, MonotonicClock{}.now_ns());
    }

    Result<void> run(Phase phase) {
        switch (phase) {
        case writing:
            return in_pieces() ? write_pieces() : write(round_.load.bytes);
        case syncing:
            return sync();
        case reading:
            return read();
        case deleting:
            return remove();
        }
        PROMTACT_UNREACHABLE();
    }

    // Every sync makes the log wait for a journal commit and a flush, whatever its size.
    Result<void> measure_fixed_cost() {
        if (!in_pieces()) return {};
        PROMTACT_TRY_ASSIGN(const auto small, ScratchFile::create(snapshot_directory(context_)));
        logs_.set_rest(piece_rest);
        std::array<Logs::Slowest, 5> samples{};
        for (Logs::Slowest& sample : samples) {
            // Like the sync of a piece, this one must come too late to share the log's commit.
            std::this_thread::sleep_for(4 * piece_rest);
            PROMTACT_TRY(write_all(small.fd(), std::span(chunk_).first(block_bytes), "a block"));
            if (::fsync(small.fd()) != 0) return Error::from_errno(errno, "sync a block");
            sample = logs_.take_slowest();
        }
        std::ranges::sort(samples, {}, &Logs::Slowest::log_ns);
        round_.log.fixed_ns = samples[samples.size() / 2].log_ns;
        std::ranges::sort(samples, {}, &Logs::Slowest::beside_ns);
        round_.beside.fixed_ns = samples[samples.size() / 2].beside_ns;
        return {};
    }

  private:
    [[nodiscard]] bool in_pieces() const { return round_.load.piece_bytes > 0; }

    Logs::Slowest take_slowest() {
        if (!in_pieces()) return {};
        const Logs::Slowest slowest = logs_.take_slowest();
        round_.log.slowest_ns = std::max(round_.log.slowest_ns, slowest.log_ns);
        round_.beside.slowest_ns = std::max(round_.beside.slowest_ns, slowest.beside_ns);
        return slowest;
    }

    Result<void> write(std::uint64_t bytes) {
        for (std::uint64_t done = 0; done < bytes; done += chunk_.size()) {
            // No two blocks are alike, so that storage cannot deduplicate them.
            for (std::size_t block = 0; block < chunk_.size(); block += block_bytes)
                store_le<std::uint64_t>(chunk_, block, round_.bytes);
            PROMTACT_TRY(write_all(file_->fd(), chunk_, "the snapshot"));
            round_.bytes += chunk_.size();
        }
        return {};
    }

    Result<void> write_pieces() {
        const Load& load = round_.load;
        PROMTACT_ASSERT(load.bytes % load.piece_bytes == 0);
        for (std::uint64_t slow = 0; round_.bytes < load.bytes && !round_.abandoned;) {
            PROMTACT_TRY(write(load.piece_bytes));
            PROMTACT_TRY(sync());
            const Logs::Slowest slowest = take_slowest();
            round_.log.piece_ns.push_back(slowest.log_ns);
            round_.beside.piece_ns.push_back(slowest.beside_ns);
            if (slowest.beside_ns >= load.slow_ns) ++slow;
            round_.abandoned = slow > load.slow_allowed || slowest.beside_ns >= load.fatal_ns;
        }
        logs_.set_rest(append_rest);
        return {};
    }

    Result<void> sync() {
        if (::fsync(file_->fd()) != 0) return Error::from_errno(errno, "sync the snapshot");
        return {};
    }

    Result<void> read() {
        static_cast<void>(::posix_fadvise(file_->fd(), 0, 0, POSIX_FADV_DONTNEED));
        // Read-ahead can queue tens of MiB, which would hold a disk that has just slowed down.
        const int advice = in_pieces() ? POSIX_FADV_RANDOM : POSIX_FADV_SEQUENTIAL;
        static_cast<void>(::posix_fadvise(file_->fd(), 0, 0, advice));
        round_.unread_bytes = round_.bytes;
        for (std::uint64_t at = 0; at < round_.bytes && !round_.abandoned; at += chunk_.size()) {
            const std::uint64_t before = clock_.now_ns();
            const std::int64_t got = transfer_at(file_->fd(), IoKind::read, chunk_, at);
            if (got < 0) return Error::from_errno(static_cast<int>(-got), "read the snapshot");
            if (got != std::ssize(chunk_) || load_le<std::uint64_t>(chunk_, 0) != at)
                return Error{Errc::io, 0, "the snapshot differs at byte " + std::to_string(at)};
            round_.unread_bytes -= chunk_.size();
            if (clock_.now_ns() - before >= round_.load.slow_ns) break;
        }
        return {};
    }

    Result<void> remove() {
        take_slowest(); // of the read
        file_.reset();
        // host_health reports a filesystem that cannot do this.
        static_cast<void>(sync_directory(snapshot_directory(context_)).has_value());
        if (!is_trial(context_.options())) std::this_thread::sleep_for(discard_wait);
        const Logs::Slowest slowest = take_slowest();
        round_.log.delete_ns = slowest.log_ns;
        round_.beside.delete_ns = slowest.beside_ns;
        return {};
    }

    const GateContext& context_;
    std::optional<ScratchFile> file_;
    Logs& logs_;
    Round& round_;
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

std::filesystem::path snapshot_directory(const GateContext& context) {
    const std::string& named = context.options().profile.snapshot_directory;
    return named.empty() ? target_directory(context) : std::filesystem::path(named);
}

Result<Round> run_round(const GateContext& context, const Load& load) {
    PROMTACT_ASSERT(load.bytes > 0);
    PROMTACT_ASSERT(load.bytes % mebibyte == 0);
    PROMTACT_TRY_ASSIGN(ScratchFile log_file, ScratchFile::create(target_directory(context)));
    PROMTACT_TRY_ASSIGN(ScratchFile file, ScratchFile::create(snapshot_directory(context)));
    const MonotonicClock clock;
    const PauseWatch watch;
    Logs logs{{std::move(log_file), {.rest = append_rest, .injected = load.injected}}};
    if (load.piece_bytes > 0 && !context.options().profile.snapshot_directory.empty()) {
        PROMTACT_TRY_ASSIGN(ScratchFile second, ScratchFile::create(snapshot_directory(context)));
        logs.beside.emplace(std::move(second), BackgroundLog::Pace{.rest = append_rest});
    }
    Round round{.load = load};
    Snapshot snapshot(context, std::move(file), logs, round);
    PROMTACT_TRY(snapshot.measure_fixed_cost());
    PhaseSpans spans{};
    for (const Phase phase : phases) {
        spans[phase].from_ns = clock.now_ns();
        context.step(phase_names[phase] + (" a snapshot of " + size_text(load.bytes)));
        PROMTACT_TRY(snapshot.run(phase));
        spans[phase].to_ns = clock.now_ns();
        round.took_ns[phase] = spans[phase].length();
    }
    if (logs.beside) PROMTACT_TRY(logs.beside->finish());
    PROMTACT_TRY_ASSIGN(const std::vector<TimeSpan> syncs, logs.log.finish());
    spans[deleting].to_ns = clock.now_ns();
    add_syncs(syncs, spans, watch, round);
    return round;
}

} // namespace promtact::gates::disk_at_work
