// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A node's file effects as system calls in its data directory.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/sim/program_wire.hpp>

namespace promtact::sim::program {

/// Used by one thread. Asynchronous syncs run on a thread of its own.
class DataFiles {
  public:
    ~DataFiles();

    /// Makes all files durable, as they are when a simulated node starts. Errors: by errno
    Result<void> open(const std::filesystem::path& directory);
    /// The content of each file, by name. Errors: by errno
    [[nodiscard]] Result<std::map<std::string, std::string>> read_all() const;
    /// Errors: format if the file must exist and does not; by errno
    Result<void> apply(const Effect& effect);
    /// The tokens of the effects that have completed since the last call. Errors: by errno
    Result<std::vector<std::uint64_t>> take_completed();
    /// Readable while there are any.
    [[nodiscard]] int completion_fd() const { return completion_.get(); }

  private:
    struct Sync {
        UniqueFd file{};
        std::uint64_t token = 0;
    };

    Result<void> write(const Effect& effect);
    void sync_later(Sync sync);
    void run_syncs();
    void complete(std::uint64_t token, int error);

    std::filesystem::path path_{};
    UniqueFd directory_{};
    /// Files that were written in place since their last sync. The kernel may forget a failed
    /// writeback of a file that nobody has open.
    std::map<std::string, UniqueFd> unsynced_{};
    UniqueFd completion_{};
    std::thread thread_{};
    std::mutex mutex_; // guards everything below
    std::condition_variable queued_{};
    std::deque<Sync> syncs_{};
    std::vector<std::uint64_t> completed_{};
    int error_ = 0;
    bool stopping_ = false;
};

} // namespace promtact::sim::program
