// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "machine/worker.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include <sys/eventfd.h>

namespace promtact::service {
namespace {

class WorkerThread final : public Worker {
  public:
    explicit WorkerThread(int wake_fd) : wake_fd_(wake_fd) {}
    ~WorkerThread() override {
        {
            const std::scoped_lock lock(mutex_);
            stopping_ = true;
        }
        changed_.notify_one();
        if (thread_.joinable()) thread_.join();
    }

    void post(std::function<void()> job) override {
        {
            const std::scoped_lock lock(mutex_);
            jobs_.push_back(std::move(job));
        }
        changed_.notify_one();
        if (!thread_.joinable()) thread_ = std::thread([this] { work(); });
    }

  private:
    void work() {
        while (const std::function<void()> job = next()) {
            job();
            ::eventfd_write(wake_fd_, 1);
        }
    }
    std::function<void()> next() {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
        if (stopping_) return nullptr;
        std::function<void()> job = std::move(jobs_.front());
        jobs_.pop_front();
        return job;
    }

    int wake_fd_;
    std::mutex mutex_; // guards jobs_ and stopping_
    std::condition_variable changed_;
    std::deque<std::function<void()>> jobs_{};
    bool stopping_ = false;
    std::thread thread_{};
};

} // namespace

std::unique_ptr<Worker> worker_thread(int wake_fd) {
    return std::make_unique<WorkerThread>(wake_fd);
}

} // namespace promtact::service
