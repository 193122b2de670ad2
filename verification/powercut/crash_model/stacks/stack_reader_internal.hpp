// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reading a process's memory needs its mmap lock, which another of its threads may hold while it
// waits for the FUSE server. So stacks are read by a thread that the server can stop waiting for.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <thread>

#include <promtact/crash_model/tree.hpp>

#include "address_space_internal.hpp"

namespace promtact::crash_model {

/// record() belongs to the server's thread, and the rest to the mount's owner.
class StackReader {
  public:
    StackReader() = default;
    StackReader(const StackReader&) = delete;
    StackReader& operator=(const StackReader&) = delete;
    ~StackReader();

    /// Does nothing the second time. The arguments are those of AddressSpace.
    void start(dev_t recorded, const std::string& copies);
    /// Adds the stack of the thread that made `op` to the recording. Returns its key, or 0.
    /// `asynchronous`: the program has set up Linux AIO or io_uring.
    std::uint64_t record(const Op& op, int thread, bool asynchronous, Recording& recording);
    /// The time spent in record().
    [[nodiscard]] std::chrono::nanoseconds delay() const noexcept { return delay_; }

  private:
    void serve();
    Stack read(int thread);
    bool wait_until_idle(std::unique_lock<std::mutex>& lock);

    std::optional<AddressSpace> space_{};
    std::atomic<int> id_{0};
    std::atomic<std::chrono::nanoseconds> delay_{};
    std::mutex mutex_; // guards the next four
    std::condition_variable changed_;
    int wanted_ = 0; // the thread whose stack is being read
    Stack stack_{};
    bool stopped_ = false;
    std::thread thread_{};
};

} // namespace promtact::crash_model
