// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/file_storage.hpp>

#include "append_log_internal.hpp"

namespace promtact::gates {

Result<void> write_whole(int fd, std::span<std::byte> data, std::uint64_t offset) {
    const std::int64_t written = transfer_at(fd, IoKind::write, data, offset);
    if (written < 0) return Error::from_errno(static_cast<int>(-written), "pwrite");
    if (written != std::ssize(data)) return Error{Errc::short_write, 0, "pwrite"};
    return {};
}

Result<void> AppendLog::make_room() {
    if (end_ + append_bytes <= append_file_bytes) return {};
    if (std::exchange(filled_, true) && pool_.left().value_or(UINT64_MAX) < append_file_bytes) {
        return Error{
            Errc::unsupported, 0,
            "the log has taken half of the thin pool's free space; run fstrim, extend the pool, or "
            "give a shorter --duration"};
    }
    end_ = 0;
    if (::ftruncate(file_.fd(), 0) != 0) return Error::from_errno(errno, "truncate the log");
    // Not posix_fallocate(), whose fallback would write the blocks.
    if (::fallocate(file_.fd(), 0, 0, append_file_bytes) != 0 && errno != EOPNOTSUPP)
        return Error::from_errno(errno, "allocate the log");
    return {};
}

Result<void> AppendLog::append(std::span<std::byte> data) {
    PROMTACT_TRY(write_whole(file_.fd(), data, std::exchange(end_, end_ + data.size())));
    if (::fdatasync(file_.fd()) != 0) return Error::from_errno(errno, "fdatasync");
    return {};
}

BackgroundLog::BackgroundLog(SyncedFile file, Pace pace)
    : log_(std::move(file)), rest_(pace.rest), thread_([this, pace](const std::stop_token& stop) {
          status_ = run(stop, pace);
          const std::scoped_lock lock(mutex_);
          ended_ = true;
          changed_.notify_one();
      }) {}

Result<void> BackgroundLog::run(const std::stop_token& stop, Pace pace) {
    const MonotonicClock clock;
    std::array<std::byte, append_bytes> entry{};
    entry.fill(std::byte{'x'});
    for (bool last = false; !last; std::this_thread::sleep_for(rest_.load())) {
        last = stop.stop_requested();
        const std::uint64_t began = clock.now_ns();
        std::this_thread::sleep_for(std::exchange(pace.injected, {}));
        PROMTACT_TRY(log_.make_room());
        PROMTACT_TRY(log_.append(entry));
        const TimeSpan sync{began, clock.now_ns()};
        const std::scoped_lock lock(mutex_);
        syncs_.push_back(sync);
        changed_.notify_one();
    }
    return {};
}

std::uint64_t BackgroundLog::take_slowest_ns() {
    std::unique_lock lock(mutex_);
    const std::size_t before = syncs_.size();
    changed_.wait(lock, [&] { return ended_ || syncs_.size() > before; });
    lock.unlock();
    return poll_slowest_ns();
}

std::uint64_t BackgroundLog::poll_slowest_ns() {
    const std::scoped_lock lock(mutex_);
    if (ended_) return UINT64_MAX;
    std::uint64_t slowest = 0;
    for (; taken_ < syncs_.size(); ++taken_)
        slowest = std::max(slowest, syncs_[taken_].length());
    return slowest;
}

Result<std::vector<TimeSpan>> BackgroundLog::finish() {
    PROMTACT_ASSERT(thread_.joinable());
    thread_.request_stop();
    thread_.join();
    if (!status_) return status_.error();
    return std::move(syncs_);
}

} // namespace promtact::gates
