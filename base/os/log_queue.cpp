// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/os/log_queue.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact {
namespace {

/// Waits for room even if another process made the descriptor non-blocking. A closed log is no
/// reason to stop.
void write_patiently(int fd, std::string_view text) {
    while (!text.empty()) {
        const ssize_t count = ::write(fd, text.data(), text.size());
        if (count > 0) {
            text.remove_prefix(static_cast<std::size_t>(count));
            continue;
        }
        if (count == 0 || (errno != EAGAIN && errno != EINTR)) return;
        pollfd room{fd, POLLOUT, 0};
        ::poll(&room, 1, -1);
    }
}

} // namespace

struct LogQueue::State {
    UniqueFd fd{};
    std::size_t capacity = 0;
    std::mutex mutex{}; // guards everything below
    std::condition_variable changed{};
    std::deque<std::string> lines{}; // the first one is being written
    std::size_t bytes = 0;
    std::size_t dropped = 0;
    bool closing = false;

    void append(std::string line) {
        bytes += line.size();
        lines.push_back(std::move(line));
    }

    void push(std::string line) {
        std::unique_lock lock(mutex);
        const bool behind = !lines.empty();
        // Dropping goes on until the queue is empty, so that the notice stands where the gap is.
        if (dropped != 0 || (behind && bytes + line.size() > capacity)) {
            ++dropped;
            return;
        }
        append(std::move(line));
        changed.notify_all();
        if (!behind)
            changed.wait_for(lock, std::chrono::milliseconds(5), [this] { return lines.empty(); });
    }

    void run() {
        for (std::unique_lock lock(mutex);;) {
            changed.wait(lock, [this] { return closing || !lines.empty(); });
            if (lines.empty()) return;
            const std::string line = std::move(lines.front());
            lock.unlock();
            write_patiently(fd.get(), line);
            lock.lock();
            bytes -= line.size();
            lines.pop_front();
            if (lines.empty() && dropped != 0) {
                const LogField count("lines", std::exchange(dropped, 0));
                const char* event = "log lines were dropped because the log was not being read";
                append(
                    format_log_line(unix_seconds_now(), LogLevel::warn, event, {&count, 1}) + "\n");
            }
            changed.notify_all();
        }
    }
};

Result<LogQueue> LogQueue::open(int fd, std::size_t capacity_bytes) {
    const auto state = std::make_shared<State>();          // shared: see state_
    state->fd = UniqueFd(::fcntl(fd, F_DUPFD_CLOEXEC, 3)); // if it is closed, lines are discarded
    state->capacity = capacity_bytes;
    try {
        std::thread([state] { state->run(); }).detach();
    } catch (const std::system_error& error) {
        return Error{Errc::system, error.code().value(), "start the log thread"};
    }
    set_log_sink([state](LogLevel level, std::string_view event, std::span<const LogField> fields) {
        state->push(format_log_line(unix_seconds_now(), level, event, fields) + "\n");
    });
    LogQueue queue;
    queue.state_ = state;
    return queue;
}

LogQueue::~LogQueue() {
    if (!state_) return;
    set_log_sink({});
    std::unique_lock lock(state_->mutex);
    state_->closing = true;
    state_->changed.notify_all();
    state_->changed.wait_for(
        lock, std::chrono::seconds(1), [this] { return state_->lines.empty(); });
}

void LogQueue::write(std::string text) {
    state_->push(std::move(text));
}

} // namespace promtact
