// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/thread_storage.hpp"

#include <cerrno>
#include <condition_variable>
#include <deque>
#include <filesystem>
#include <mutex>
#include <thread>

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/file_storage.hpp>
#include <promtact/base/os/sys.hpp>

namespace promtact::service {
namespace {

/// Where a deleted directory is made again.
struct Place {
    UniqueFd parent{}; // none: it is not
    std::string name{};

    /// Whether the name has stopped leading to this directory, so that a restart would not read it.
    [[nodiscard]] bool lost(int descriptor) const {
        struct stat held {};
        struct stat named {};
        if (!parent || ::fstat(descriptor, &held) != 0) return false;
        if (::fstatat(parent.get(), name.c_str(), &named, 0) != 0) return errno == ENOENT;
        return held.st_dev != named.st_dev || held.st_ino != named.st_ino;
    }

    /// Lets `descriptor` refer to the new directory. Files that are open stay usable.
    [[nodiscard]] bool renew(int descriptor) const {
        if (!parent || (::mkdirat(parent.get(), name.c_str(), 0700) != 0 && errno != EEXIST))
            return false;
        const UniqueFd made(
            ::openat(parent.get(), name.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        return made && ::fsync(parent.get()) == 0 && ::dup3(made.get(), descriptor, O_CLOEXEC) >= 0;
    }
};

class ThreadStorage final : public Storage {
  public:
    ThreadStorage(std::unique_ptr<FileStorage> files, UniqueFd event, Place place)
        : files_(std::move(files)), limits_(files_->limits()), event_(std::move(event)),
          place_(std::move(place)), worker_([this, calls = sys()] { work(calls); }) {}

    ~ThreadStorage() override {
        {
            const std::scoped_lock lock(mutex_);
            stopping_ = true;
        }
        changed_.notify_all();
        worker_.join();
    }

    [[nodiscard]] StorageLimits limits() const override { return limits_; }
    [[nodiscard]] int event_fd() const override { return event_.get(); }
    Result<void> claim(DirectoryLocks& held) override { return files_->claim(held); }

    bool submit(const IoOp& op) override {
        if (in_flight_ == limits_.depth) return false;
        ++in_flight_;
        {
            const std::scoped_lock lock(mutex_);
            queued_.push_back(op);
        }
        changed_.notify_all();
        return true;
    }

    std::size_t poll(std::span<IoDone> done) override { return wait(done, 0); }

    std::size_t wait(std::span<IoDone> done, std::uint64_t timeout_ns) override {
        std::unique_lock lock(mutex_);
        if (timeout_ns > 0 && in_flight_ > 0) {
            changed_.wait_for(
                lock, std::chrono::nanoseconds(timeout_ns), [this] { return !completed_.empty(); });
        }
        std::size_t count = 0;
        for (; count < done.size() && !completed_.empty(); completed_.pop_front())
            done[count++] = completed_.front();
        in_flight_ -= count;
        return count;
    }

  private:
    IoDone perform(const IoOp& op) {
        const int directory = files_->directory().fd();
        const bool creates = op.kind == IoKind::create;
        const bool by_name = creates || op.kind == IoKind::open || op.kind == IoKind::rename;
        if (by_name && place_.lost(directory) && !(creates && place_.renew(directory)))
            return {op.id, -ENOENT};
        IoDone done;
        const bool performed = files_->submit(op) && files_->poll({&done, 1}) == 1;
        PROMTACT_ASSERT(performed);
        return done;
    }
    void work(const SysCalls& calls) {
        const ScopedSysCalls inherited(calls); // faults injected into our creator apply here too
        std::unique_lock lock(mutex_);
        while (true) {
            changed_.wait(lock, [this] { return stopping_ || !queued_.empty(); });
            if (stopping_) return;
            const IoOp op = queued_.front();
            queued_.pop_front();
            lock.unlock();
            const IoDone done = perform(op);
            lock.lock();
            completed_.push_back(done);
            lock.unlock();
            changed_.notify_all();
            ::eventfd_write(event_.get(), 1);
            lock.lock();
        }
    }

    std::unique_ptr<FileStorage> files_;
    StorageLimits limits_;
    UniqueFd event_; // the event loop reads it
    Place place_;
    std::size_t in_flight_ = 0;
    std::mutex mutex_; // guards queued_, completed_ and stopping_
    std::condition_variable changed_;
    std::deque<IoOp> queued_;
    std::deque<IoDone> completed_;
    bool stopping_ = false;
    std::thread worker_;
};

} // namespace

Result<std::unique_ptr<Storage>> open_thread_storage(const std::string& directory, bool recreate) {
    PROMTACT_TRY_ASSIGN(auto files, FileStorage::open(directory, {}));
    UniqueFd event(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!event) return Error::from_errno(errno, "create an eventfd");
    Place place;
    if (recreate) {
        const std::filesystem::path path(directory);
        place.parent =
            UniqueFd(::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        if (!place.parent) return Error::from_errno(errno, "open the parent of " + directory);
        place.name = path.filename();
    }
    return std::unique_ptr<Storage>(
        std::make_unique<ThreadStorage>(std::move(files), std::move(event), std::move(place)));
}

} // namespace promtact::service
