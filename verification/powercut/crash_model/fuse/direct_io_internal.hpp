// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// O_DIRECT as a disk has it: requests are aligned, and take time. FUSE provides neither.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "recorder/recorder_internal.hpp"

namespace promtact::crash_model {

/// Belongs to the server's thread.
class DirectIo {
  public:
    using Clock = std::chrono::steady_clock;
    /// With `asynchronous`, the thread that made the request may be running on.
    enum class Kind : std::uint8_t { misaligned, synchronous, asynchronous };

    explicit DirectIo(Recorder& recorder) : recorder_(recorder) {}

    Kind classify(const Range& range, int thread);
    /// Keeps an asynchronous write in flight, so that a program that does not wait overtakes it.
    void submit(Inode inode, std::function<void()> complete);
    /// Completes the writes that are due. Returns the time until the next, if any is in flight.
    std::optional<Clock::duration> complete_due();
    /// Completes the writes to a file now, or with 0 all.
    void drain(Inode inode = 0);

  private:
    Recorder& recorder_;
    std::uint32_t generation_ = 0;
    std::uint64_t submitted_ = 0; // in that recording
    std::multimap<Clock::time_point, std::pair<Inode, std::function<void()>>> in_flight_{};
};

} // namespace promtact::crash_model
