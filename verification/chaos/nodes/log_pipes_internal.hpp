// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node writes its output to a pipe, as in a container. If it had the log file itself, opening
// /dev/stderr would truncate that, or be denied to the node's account.
#pragma once

#include <filesystem>
#include <list>
#include <mutex>
#include <thread>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact::chaos {

/// Used by the run's thread. A thread of its own copies the pipes to their files.
class LogPipes {
  public:
    LogPipes() = default;
    LogPipes(const LogPipes&) = delete;
    LogPipes& operator=(const LogPipes&) = delete;
    ~LogPipes();

    /// The writing end of a new pipe, whose content is appended to `file`.
    Result<UniqueFd> open(const std::filesystem::path& file);
    /// Returns when the files have all that was written before the call.
    void flush();

  private:
    struct Stream {
        UniqueFd pipe{};
        UniqueFd file{};
    };
    void run();
    bool copy(const Stream& stream);

    UniqueFd events_{};
    UniqueFd stop_{};
    std::mutex mutex_; // guards streams_, and the order of their bytes
    std::list<Stream> streams_{};
    std::thread thread_{};
};

} // namespace promtact::chaos
