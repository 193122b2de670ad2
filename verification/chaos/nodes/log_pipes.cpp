// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <span>

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>

#include "log_pipes_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr int log_pipe_bytes = 1 << 20;

bool wake_on(const UniqueFd& events, const UniqueFd& source) {
    epoll_event event{EPOLLIN, {.fd = source.get()}};
    return ::epoll_ctl(events.get(), EPOLL_CTL_ADD, source.get(), &event) == 0;
}

} // namespace

LogPipes::~LogPipes() {
    if (!thread_.joinable()) return;
    ::eventfd_write(stop_.get(), 1);
    thread_.join();
}

Result<UniqueFd> LogPipes::open(const std::filesystem::path& file) {
    const auto failure = [&file] { return Error::from_errno(errno, "open " + file.string()); };
    if (!thread_.joinable()) {
        events_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
        stop_ = UniqueFd(::eventfd(0, EFD_CLOEXEC));
        if (!events_ || !stop_ || !wake_on(events_, stop_)) return failure();
        thread_ = std::thread(&LogPipes::run, this);
    }
    UniqueFd log(::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
    std::array<int, 2> ends{};
    if (!log || ::pipe2(ends.data(), O_CLOEXEC) != 0) return failure();
    Stream stream{UniqueFd(ends[0]), std::move(log)};
    UniqueFd theirs(ends[1]);
    ::fchmod(theirs.get(), 0666); // only processes that have it can name it
    ::fcntl(theirs.get(), F_SETPIPE_SZ, log_pipe_bytes);
    const std::lock_guard lock(mutex_);
    if (::fcntl(stream.pipe.get(), F_SETFL, O_NONBLOCK) != 0 || !wake_on(events_, stream.pipe))
        return failure();
    streams_.push_back(std::move(stream));
    return theirs;
}

// Returns false once the pipe has no writer. Requires: the mutex is held
bool LogPipes::copy(const Stream& stream) {
    std::array<std::byte, 16'384> buffer{};
    for (ssize_t copied = 0; copied < log_pipe_bytes;) {
        const ssize_t size = ::read(stream.pipe.get(), buffer.data(), buffer.size());
        // A child that has yet to exec may share the descriptor, so closing it is not enough.
        if (size == 0) ::epoll_ctl(events_.get(), EPOLL_CTL_DEL, stream.pipe.get(), nullptr);
        if (size <= 0) return size < 0;
        // On a full disk the reports cannot be written either.
        static_cast<void>(write_all(
            stream.file.get(), std::span(buffer).first(static_cast<std::size_t>(size)), "a log"));
        copied += size;
    }
    return true;
}

void LogPipes::flush() {
    const std::lock_guard lock(mutex_);
    streams_.remove_if([this](const Stream& stream) { return !copy(stream); });
}

void LogPipes::run() {
    for (bool stops = false; !stops; flush()) {
        epoll_event event{};
        stops = ::epoll_wait(events_.get(), &event, 1, -1) == 1 && event.data.fd == stop_.get();
    }
}

} // namespace promtact::chaos
