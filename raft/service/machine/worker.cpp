// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "machine/worker.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

#include <sys/eventfd.h>

namespace promtact::service {
namespace {

class WorkerThread final : public Worker {
  public:
    explicit WorkerThread(int wake_fd) : wake_fd_(wake_fd) {}

    void post(std::function<void()> job) override {
        {
            const std::scoped_lock lock(mutex_);
            jobs_.push_back(std::move(job));
        }
        changed_.notify_one();
        if (!thread_.joinable())
            thread_ = std::jthread([this](const std::stop_token& stop) { work(stop); });
    }

  private:
    void work(const std::stop_token& stop) {
        while (const std::function<void()> job = next(stop)) {
            job();
            ::eventfd_write(wake_fd_, 1);
        }
    }
    std::function<void()> next(const std::stop_token& stop) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, stop, [this] { return !jobs_.empty(); });
        if (stop.stop_requested()) return nullptr;
        std::function<void()> job = std::move(jobs_.front());
        jobs_.pop_front();
        return job;
    }

    int wake_fd_;
    std::mutex mutex_; // guards jobs_
    std::condition_variable_any changed_;
    std::deque<std::function<void()>> jobs_{};
    std::jthread thread_{}; // last, so that it ends before the rest is destroyed
};

} // namespace

std::unique_ptr<Worker> worker_thread(int wake_fd) {
    return std::make_unique<WorkerThread>(wake_fd);
}

} // namespace promtact::service
