// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/host.hpp"

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <mutex>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/file_storage.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/base/trace_hash.hpp>
#ifdef PROMTACT_SERVICE_URING
#include <promtact/uring/fua.hpp>
#include <promtact/uring/uring_storage.hpp>
#endif

#include "disk/disk.hpp"
#include "disk/location_file.hpp"
#include "disk/plain_files.hpp"
#include "disk/thread_storage.hpp"
#include "machine/capacity.hpp"

namespace promtact::service {
namespace {

/// The thread only lends the job a stack: it and the event loop take turns.
class JobThread final : public Background {
  public:
    explicit JobThread(LoopStorage& files) : files_(files), thread_([this] { work(); }) {
        files_.yield = [this] { return yield(); };
    }
    ~JobThread() override {
        finish();
        files_.yield = nullptr;
        pass_turn(true); // without a job, which ends the thread
        thread_.join();
    }

    void start(std::function<void()> job) override {
        PROMTACT_ASSERT(!job_);
        job_ = std::move(job);
        resume();
    }
    bool busy() override {
        if (job_ && files_.active) resume();
        return job_ != nullptr;
    }
    void finish() override {
        may_yield_ = false;
        if (job_) resume();
        may_yield_ = true;
    }

  private:
    void work() {
        for (await_turn(true); job_; await_turn(true)) {
            job_();
            job_ = nullptr;
            pass_turn(false);
        }
    }
    void resume() {
        pass_turn(true);
        await_turn(false);
    }
    /// Without a job, it is the store that waits, on the loop's thread.
    bool yield() {
        if (!job_ || !may_yield_) return false;
        files_.active = false;
        pass_turn(false);
        await_turn(true);
        return true;
    }
    void pass_turn(bool to_job) {
        {
            const std::scoped_lock lock(mutex_);
            job_runs_ = to_job;
        }
        changed_.notify_one();
    }
    void await_turn(bool of_job) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return job_runs_ == of_job; });
    }

    LoopStorage& files_;
    std::function<void()> job_{};
    bool may_yield_ = true;
    std::mutex mutex_; // guards job_runs_, which says whose turn it is to touch anything else
    std::condition_variable changed_;
    bool job_runs_ = false;
    std::thread thread_;
};

Result<std::unique_ptr<Storage>> open_ring(
    [[maybe_unused]] const std::string& directory, [[maybe_unused]] std::span<std::byte> arena) {
#ifdef PROMTACT_SERVICE_URING
    PROMTACT_TRY_ASSIGN(
        auto ring,
        uring::UringStorage::open(
            directory,
            {.arena = arena, .event_fd = true, .fold_syncs = uring::lacks_fua(directory)}));
    return std::unique_ptr<Storage>(std::move(ring));
#else
    return Error{Errc::unsupported, 0, "built without io_uring"};
#endif
}

std::uint64_t hash_of(const InputFile& file) {
    TraceHash hash;
    std::vector<std::byte> piece;
    for (std::uint64_t at = 0; at < file.size; at += piece.size()) {
        piece.resize(std::min<std::uint64_t>(file.size - at, 1U << 20));
        if (!file.read(at, piece)) break;
        hash.add(piece);
    }
    return hash.value().low;
}

class SystemHost final : public Host {
  public:
    [[nodiscard]] std::chrono::nanoseconds now() const override { return MonotonicClock().now(); }
    [[nodiscard]] std::chrono::nanoseconds wall_time() const override {
        return std::chrono::system_clock::now().time_since_epoch();
    }
    wire::ClusterId random_id() override { return wire::random_cluster_id(); }
    std::unique_ptr<Background> background(LoopStorage& files) override {
        return std::make_unique<JobThread>(files);
    }
    std::unique_ptr<Worker> worker(LoopStorage& files) override {
        return worker_thread(files.event_fd());
    }
    [[nodiscard]] std::uint64_t default_quota(const std::string& directory) const override {
        return quota_for(directory);
    }
    [[nodiscard]] ProcessUsage usage() const override {
        static_assert(CLOCKS_PER_SEC == 1'000'000);
        const std::uint64_t pages =
            number_in_column(read_kernel_file("/proc/self/statm").value_or(""), 1).value_or(0);
        return {
            std::chrono::microseconds(std::clock()),
            pages * static_cast<std::uint64_t>(::getpagesize())};
    }
    [[nodiscard]] std::uint64_t executable_hash() const override {
        static const std::uint64_t hash = hash_of(open_file("/proc/self/exe").value_or({}));
        return hash;
    }
    void trim_heap() override {
        // Under another allocator, the first call initialises glibc's, which is not thread-safe.
        [[maybe_unused]] static const int first = ::malloc_trim(0);
        ::malloc_trim(0);
    }

    Result<UniqueFd> lock_directory(const std::string& path, bool create) override {
        return lock_data_directory(path, create);
    }
    [[nodiscard]] bool exists(const std::string& path) const override {
        return file_kind(path) != FileKind::absent;
    }
    [[nodiscard]] std::optional<FileFacts> examine(const std::string& path) const override {
        // Asking for the times would make the file system update them at the next write.
        struct statx facts {};
        if (::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_INO | STATX_SIZE, &facts) !=
            0)
            return errno == ENOENT || errno == ENOTDIR ? std::nullopt : Host::examine(path);
        return FileFacts{
            facts.stx_ino, facts.stx_size,
            std::uint64_t{facts.stx_dev_major} << 32 | facts.stx_dev_minor};
    }
    [[nodiscard]] Result<std::vector<std::string>> list(const std::string& path) const override {
        return list_directory(path);
    }
    [[nodiscard]] Result<std::string> read_file(const std::string& path) const override {
        return read_text_file(path, Bytes{1U << 20});
    }
    [[nodiscard]] Result<InputFile> open_file(const std::string& path) const override {
        // Shared, because a std::function must be copyable.
        const auto fd =
            std::make_shared<UniqueFd>(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        struct stat facts {};
        if (!*fd || ::fstat(fd->get(), &facts) != 0) return Error::from_errno(errno, "open");
        if (!S_ISREG(facts.st_mode)) return Error{Errc::format, 0, "not a regular file"};
        const auto read = [fd](std::uint64_t offset, std::span<std::byte> out) -> Result<void> {
            const std::int64_t count = transfer_at(fd->get(), IoKind::read, out, offset);
            if (count < 0) return Error::from_errno(static_cast<int>(-count), "read");
            if (count == std::ssize(out)) return {};
            return Error{Errc::io, 0, "the file shrank while it was read"};
        };
        return InputFile{static_cast<std::uint64_t>(facts.st_size), read};
    }
    Result<void> publish_file(
        const std::string& path, const std::function<Result<void>(const Append&)>& write,
        const std::function<Result<void>(const std::string&)>& check) override {
        std::string partial = path + ".partial-XXXXXX";
        const UniqueFd fd(::mkostemp(partial.data(), O_CLOEXEC));
        if (!fd) return Error::from_errno(errno, "create " + path);
        Result<void> published = [&]() -> Result<void> {
            PROMTACT_TRY(write([&](auto bytes) { return write_all(fd.get(), bytes, path); }));
            if (::fsync(fd.get()) != 0) return Error::from_errno(errno, "fsync " + partial);
            PROMTACT_TRY(check(partial));
            if (::link(partial.c_str(), path.c_str()) == 0) return {};
            return Error::from_errno(errno, "create " + path);
        }();
        ::unlink(partial.c_str());
        if (!published) return published;
        return sync_directory(std::filesystem::path(path).replace_filename("."));
    }
    Result<void> write_file(const std::string& path, std::string_view text) override {
        return write_file_atomic(path, text);
    }
    PendingWrite
    overwrite(const std::string& path, std::uint64_t offset, std::string bytes) override {
        return overwrite_on_thread(path, offset, std::move(bytes));
    }
    [[nodiscard]] bool is_linked(const std::string& path) const override {
        struct stat facts {};
        if (::lstat(path.c_str(), &facts) != 0) return false;
        return S_ISLNK(facts.st_mode) || (S_ISREG(facts.st_mode) && facts.st_nlink > 1);
    }
    Result<void> copy_file(const std::string& from, const std::string& to) override {
        return copy_file_atomic(from, to);
    }
    Result<void> settle_file(const std::string& path) override {
        const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
        if (!file || ::fsync(file.get()) != 0) return Error::from_errno(errno, "fsync " + path);
        const std::filesystem::path directory = std::filesystem::path(path).parent_path();
        PROMTACT_TRY(sync_directory(directory));
        PROMTACT_TRY(reap_temporaries(directory));
        return {};
    }
    Result<void> remove_file(const std::string& path) override {
        if (::unlink(path.c_str()) != 0 && errno != ENOENT)
            return Error::from_errno(errno, "remove " + path);
        return sync_directory(std::filesystem::path(path).parent_path());
    }
    Result<void> reset_directory(const std::string& path) override {
        return make_empty_directory(path);
    }
    Result<void> rename(const std::string& from, const std::string& to) override {
        if (std::rename(from.c_str(), to.c_str()) != 0)
            return Error::from_errno(errno, "rename " + from + " to " + to);
        return sync_directory(std::filesystem::path(from).parent_path());
    }
    Result<std::unique_ptr<Storage>>
    open_directory(const std::string& path, bool read_only) override {
        PROMTACT_TRY_ASSIGN(auto files, FileStorage::open(path, {.read_only = read_only}));
        return std::unique_ptr<Storage>(std::move(files));
    }

    [[nodiscard]] bool was_copied(const std::string& directory) const override {
        return differs_from_location_file(directory);
    }
    Result<void> record_location(const std::string& directory) override {
        return write_location_file(directory);
    }

    Result<std::string_view> open_storage(
        const std::string& directory, IoMode mode, std::span<std::byte> arena, LoopStorage& wal,
        LoopStorage& snapshots) override {
        turn_off_copy_on_write(directory + "/wal");
        if (mode != IoMode::pwrite) {
            auto ring = open_ring(directory + "/wal", arena);
            if (ring) {
                wal.below = std::move(*ring);
            } else if (mode == IoMode::uring || ring.error().code == Errc::not_found) {
                return ring.error();
            } else {
                log_event(
                    LogLevel::warn, "io_uring is unavailable, using pwrite and fdatasync",
                    {{"reason", describe(ring.error())}});
            }
        }
        const std::string_view backend = wal.below ? "io_uring" : "pwrite";
        if (!wal.below) {
            PROMTACT_TRY_ASSIGN(wal.below, open_thread_storage(directory + "/wal"));
        }
        PROMTACT_TRY_ASSIGN(snapshots.below, open_thread_storage(directory + "/snapshots", true));
        return backend;
    }
    void await(LoopStorage& wal) override {
        pollfd event{.fd = wal.event_fd(), .events = POLLIN, .revents = 0};
        eventfd_t signals = 0;
        if (::poll(&event, 1, 1) > 0) ::eventfd_read(event.fd, &signals);
    }
};

} // namespace

std::uint64_t Host::random() {
    return load_le<std::uint64_t>(random_id(), 0);
}

Host& system_host() {
    static SystemHost host;
    return host;
}

} // namespace promtact::service
