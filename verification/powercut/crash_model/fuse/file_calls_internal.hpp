// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Translates FUSE requests into operations of a Recorder.
#pragma once

#include <memory>

#include "direct_io_internal.hpp"
#include "recorder/recorder_internal.hpp"
#include "store_barrier_internal.hpp"

namespace promtact::crash_model {

/// Belongs to the server's thread.
class FileCalls {
  public:
    /// `device` is /dev/fuse, already mounted. It is closed with this object.
    static Result<FileCalls> create(int device, Recorder& recorder, StoreBarrier& barrier);
    FileCalls(FileCalls&& other) noexcept;
    FileCalls& operator=(FileCalls&&) = delete;
    ~FileCalls();

    /// Answers one request. False if none was waiting.
    bool answer();
    /// Makes the kernel forget the recorder's current tree.
    void drop_caches();
    /// Answers a held sync with EIO.
    void release();
    /// Answers the syncs that wait at the recorder's gate, if it lets them go.
    void pass_gate();
    /// Answers the requests that the barrier has released.
    void pass_barrier();
    DirectIo& direct_io() noexcept;

    struct Session;

  private:
    explicit FileCalls(std::unique_ptr<Session> session) noexcept;

    std::unique_ptr<Session> session_;
};

} // namespace promtact::crash_model
