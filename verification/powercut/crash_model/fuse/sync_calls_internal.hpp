// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sees the system calls whose meaning FUSE does not pass on, through seccomp's user notification.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include <sys/types.h>

#include <promtact/base/unique_fd.hpp>

#include "recorder/recorder_internal.hpp"
#include "recorder/watched_calls_internal.hpp"
#include "signal_guard_internal.hpp"
#include "store_barrier_internal.hpp"

namespace promtact::crash_model {

/// Used by the thread that waits for the program, because it calls into the mount itself.
class SyncCalls {
  public:
    /// Runs a function on the server's thread, and waits for it.
    using OnServer = std::function<void(const std::function<void()>&)>;
    /// `root` is the mount's root directory.
    static Result<SyncCalls>
    create(UniqueFd root, Recorder& recorder, StoreBarrier& barrier, OnServer on_server);

    void set(const RecordOptions& options) {
        options_ = options;
        filter_ = watch_calls(options);
    }
    [[nodiscard]] dev_t device() const noexcept { return device_; }
    /// See the methods of Mount with these names.
    [[nodiscard]] int watch_syncs() const noexcept;
    Result<void> attach();
    bool serve(std::chrono::milliseconds wait);
    /// Holds `root_lock` while it handles a call.
    void serve_all(std::chrono::milliseconds wait, std::mutex& root_lock);

  private:
    using Clock = std::chrono::steady_clock;

    SyncCalls(Recorder& recorder, StoreBarrier& barrier, OnServer on_server)
        : recorder_(recorder), barrier_(barrier), on_server_(std::move(on_server)) {}
    void handle(const UniqueFd& listener, const seccomp_notif& call);
    void begin_sync(const UniqueFd& listener, const seccomp_notif& call, bool mapped);
    void refuse_if_interrupted(const UniqueFd& listener, const seccomp_notif& call);
    std::unique_ptr<StoreStepper> make_stepper();
    void require_tmpfile(const seccomp_notif& call);
    void answer_open(const UniqueFd& listener, const seccomp_notif& call);
    void answer_read(const UniqueFd& listener, const seccomp_notif& call);
    void answer_close(const UniqueFd& listener, const seccomp_notif& call);
    void note_mapping(const seccomp_notif& call);
    void order_line(const seccomp_notif& call);
    void refuse_shift(const seccomp_notif& call);
    void record_write_back(const seccomp_notif& call);
    void sync_everything();
    [[nodiscard]] Inode inode_of(const seccomp_notif& call, std::size_t argument = 0) const;
    [[nodiscard]] std::vector<Range> mapped_ranges(const seccomp_notif& call) const;

    Recorder& recorder_;
    StoreBarrier& barrier_;
    OnServer on_server_;
    UniqueFd root_{};
    dev_t device_ = 0;
    UniqueFd ours_{}; // the child sends the listener through this pair
    UniqueFd theirs_{};
    UniqueFd listener_{};
    std::vector<UniqueFd> listeners_{}; // of serve_all()
    SignalGuard signals_{recorder_};
    RecordOptions options_{};
    trace::SeccompProgram filter_ = watch_calls(options_);
    std::uint64_t calls_ = 0;
    std::optional<int> failed_close_{}; // its descriptor
    std::multimap<Clock::time_point, std::uint64_t> delayed_{};
    Clock::time_point next_write_back_{};
};

} // namespace promtact::crash_model
