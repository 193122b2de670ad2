// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Logging that a server can afford when nobody reads its log.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include <promtact/base/result.hpp>

namespace promtact {

/// While it exists, log_event() hands its lines to a thread that writes them. A caller waits up to
/// 5 ms for its line, so the log is normally current, and not at all while the thread is behind.
/// Lines beyond the capacity are dropped, and their number is logged later. Thread-safe.
class LogQueue {
  public:
    /// Replaces the log sink. `fd` is duplicated. Errors: system
    static Result<LogQueue> open(int fd, std::size_t capacity_bytes = std::size_t{1} << 20);
    LogQueue(LogQueue&&) noexcept = default;
    LogQueue& operator=(LogQueue&&) = delete;
    /// Restores the default sink, and waits up to 1 s for the lines that are left.
    ~LogQueue();

    /// Queues text that is not an event.
    void write(std::string text);

  private:
    struct State;
    LogQueue() = default;
    std::shared_ptr<State> state_{}; // shared with the thread, which may be stuck in write(2)
};

} // namespace promtact
