// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A log as etcd writes it: allocated but never written blocks, filled through the page cache. The
// first write to a block changes metadata, so its fdatasync also commits the filesystem's journal.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include <promtact/gates/synced_file.hpp>

#include "pause_watch_internal.hpp"
#include "thin_pool_internal.hpp"

namespace promtact::gates {

inline constexpr std::size_t append_bytes = 2300; // the size in the usual fio test for etcd
/// The file of appends is emptied when it reaches this size.
inline constexpr std::uint64_t append_file_bytes = 16U << 20;

Result<void> write_whole(int fd, std::span<std::byte> data, std::uint64_t offset);

/// Used by one thread.
class AppendLog {
  public:
    explicit AppendLog(SyncedFile file) : file_(std::move(file)) {}

    /// Call it before each append. Errors: of the filesystem; unsupported if the log has taken its
    /// share of a thin pool, since it gets new blocks each time that it is emptied.
    Result<void> make_room();
    Result<void> append(std::span<std::byte> data);

  private:
    SyncedFile file_;
    PoolShare pool_{file_.directory()};
    bool filled_ = false;
    std::uint64_t end_ = append_file_bytes;
};

/// Appends on a thread of its own.
class BackgroundLog {
  public:
    struct Pace {
        std::chrono::nanoseconds rest{};     // between appends
        std::chrono::nanoseconds injected{}; // into the first one, by a negative control
    };
    BackgroundLog(SyncedFile file, Pace pace);

    /// Replaces Pace::rest, from the next append on.
    void set_rest(std::chrono::nanoseconds rest) { rest_ = rest; }
    /// Waits for one more append, and returns the time of the slowest since the previous call.
    /// Returns UINT64_MAX if the log has failed, which finish() reports.
    std::uint64_t take_slowest_ns();
    /// The same without the wait; 0 if no append has ended.
    std::uint64_t poll_slowest_ns();

    /// Waits for one more append, and returns when each one ran. Call it once.
    Result<std::vector<TimeSpan>> finish();

  private:
    Result<void> run(const std::stop_token& stop, Pace pace);

    AppendLog log_;
    std::vector<TimeSpan> syncs_{};
    Result<void> status_{};
    std::atomic<std::chrono::nanoseconds> rest_;
    std::mutex mutex_{}; // guards syncs_ and ended_ while the thread runs
    std::condition_variable changed_{};
    bool ended_ = false;
    std::size_t taken_ = 0; // of syncs_, by take_slowest_ns()
    std::jthread thread_;
};

} // namespace promtact::gates
