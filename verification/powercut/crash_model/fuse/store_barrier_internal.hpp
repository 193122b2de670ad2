// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// FUSE sees a store to a shared mapping only when its page is written back. This holds each later
// change back until that has happened, so that the recording has them in the program's order.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <promtact/base/unique_fd.hpp>
#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model {

/// Any thread may use it. Write-back waits for the server, so it has a thread of its own.
class StoreBarrier {
  public:
    /// Signals the eventfd `wake` when released() or deliver_answers() has something.
    explicit StoreBarrier(int wake) : wake_(wake) {}
    StoreBarrier(const StoreBarrier&) = delete;
    StoreBarrier& operator=(const StoreBarrier&) = delete;
    ~StoreBarrier() { stop(); }

    /// `root` is the mount's root directory. The server must run until stop() has returned.
    void start(UniqueFd root);
    void stop();

    /// Until a file has a shared mapping, nothing is held back.
    void note_mapping(Inode inode);
    /// Also releases every request, so that none reaches the next recording.
    void forget_mappings();
    [[nodiscard]] bool has_mappings();
    [[nodiscard]] bool is_mapped(Inode inode);

    /// Keeps a copy of a FUSE request that must wait.
    bool holds_back(std::string_view request);
    /// The requests whose earlier stores the server has seen, in the order of their arrival.
    std::vector<std::string> released();

    /// Asks how many bytes at the start of a write in flight are on valid pages of the kernel's
    /// cache. The writer keeps any other page locked until the server replies.
    struct CacheQuestion {
        std::string path{};
        Inode inode = 0;
        std::uint64_t offset = 0;
        std::uint64_t length = 0;
        std::function<void(std::uint64_t bytes)> then{};
    };
    void ask(CacheQuestion question);
    /// Calls `then` of each question that has its answer.
    void deliver_answers();

  private:
    using Waiting = std::pair<const std::uint64_t, std::string>;

    void write_back(const UniqueFd& root);
    void answer_question(const UniqueFd& root, std::unique_lock<std::mutex>& lock);
    /// Requires: the mutex is locked
    void release_if(const std::function<bool(const Waiting&)>& ready);

    int wake_;
    std::mutex mutex_; // guards the rest
    std::condition_variable arrived_;
    std::set<Inode> mapped_{};
    std::uint64_t arrivals_ = 0;
    std::map<std::uint64_t, std::string> waiting_{}; // by arrival
    std::vector<std::string> released_{};
    std::vector<CacheQuestion> questions_{};
    std::vector<std::pair<CacheQuestion, std::uint64_t>> answers_{};
    std::vector<UniqueFd> examined_{}; // close() could wait for a write that waits for this thread
    bool stopped_ = false;
    std::thread thread_{};
};

} // namespace promtact::crash_model
