// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/crash_model/real_error.hpp>
#include <promtact/trace/tracee.hpp>

#include "error_injector_internal.hpp"
#include "held_calls_internal.hpp"
#include "threads_internal.hpp"
#include "watched_calls_internal.hpp"

namespace promtact::crash_model {
namespace {

// It shares the position and the flags with the program's.
UniqueFd borrow_descriptor(const seccomp_notif& call) {
    const std::uint64_t id = thread_status(static_cast<int>(call.pid), "Tgid").value_or(0);
    const UniqueFd owner(static_cast<int>(::syscall(SYS_pidfd_open, id, 0)));
    return UniqueFd(
        static_cast<int>(::syscall(SYS_pidfd_getfd, owner.get(), call.data.args[0], 0)));
}

blkcnt_t blocks_of(const UniqueFd& file) {
    struct stat status {};
    return ::fstat(file.get(), &status) == 0 ? status.st_blocks : 0;
}

bool is_fallocate(Call call) {
    return call == Call::allocate || call == Call::reserve;
}

class Supervisor final : public RealError {
  public:
    Supervisor(const Model& model, dev_t device, std::array<int, 2> ends, Fault fault)
        : ours_(ends[0]), theirs_(ends[1]), error_(model.op(model.first_error())),
          name_(name_key(model.path(model.facts(model.first_error()).path))), device_(device),
          fault_(std::move(fault)) {
        std::vector<int> calls(write_calls.begin(), write_calls.end());
        if (error_.attempt == Call::read) {
            calls.insert(calls.end(), read_calls.begin(), read_calls.end());
            skipped_ = error_.began;
            refusals_left_ = failed_reads_max;
        } else {
            calls.push_back(SYS_fallocate);
            count_calls(model);
        }
        if (error_.attempt == Call::allocate) error_.length -= error_.offset;
        filter_ = watch_numbers(calls);
        thread_ = std::thread(&Supervisor::serve, this);
    }
    Supervisor(const Supervisor&) = delete;
    Supervisor& operator=(const Supervisor&) = delete;
    ~Supervisor() override { static_cast<void>(finish()); }

    Result<Answer> finish() override {
        stopping_ = true;
        if (thread_.joinable()) thread_.join();
        set_fault(false);
        if (failure_) return *failure_;
        const bool fewer = refusals_left_ > 0 && error_.attempt != Call::read;
        return answer_ == Answer::same && fewer ? Answer::similar : answer_.load();
    }

    [[nodiscard]] int watch() const noexcept override {
        return send_listener(theirs_, install_listener(filter_));
    }
    void proceed() noexcept override { ++rounds_; }
    [[nodiscard]] bool reached() const noexcept override { return reached_; }
    [[nodiscard]] bool fired() const noexcept override { return answer_ >= Answer::similar; }

  private:
    using Reply = std::optional<std::int64_t>; // as respond() takes it

    // Writes count by their bytes, because FUSE splits and the recorder joins them.
    void count_calls(const Model& model) {
        const bool writes = error_.attempt == Call::write;
        for (Index index = 0; index < model.size(); ++index) {
            const Op& op = model.op(index);
            if (op.call == Call::error) ++refusals_left_;
            const bool alike =
                writes ? op.call == Call::write && !op.mapped : is_fallocate(op.call);
            if (alike && index < model.first_error() &&
                name_key(model.path(model.facts(index).path)) == name_) {
                skipped_ += writes ? op.data.size() : 1;
            }
        }
    }

    void serve() {
        sigset_t all;
        ::sigfillset(&all);
        ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
        UniqueFd listener;
        while (!stopping_) {
            pollfd event{listener ? listener.get() : ours_.get(), POLLIN, 0};
            if (::poll(&event, 1, 10) <= 0) continue;
            if ((event.revents & POLLHUP) != 0) return;
            seccomp_notif call{};
            if (!listener) {
                listener = receive_listener(ours_);
            } else if (
                (event.revents & POLLIN) != 0 &&
                ::ioctl(listener.get(), SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) {
                respond(listener, call.id, handle(call));
            }
        }
    }

    Reply handle(const seccomp_notif& call) {
        const bool reads = std::ranges::count(read_calls, call.data.nr) > 0;
        struct stat file {};
        if (::stat(descriptor_path(call).c_str(), &file) != 0 || file.st_dev != device_ ||
            !S_ISREG(file.st_mode)) {
            printed_ = printed_ || !reads;
            return {};
        }
        if (reached_) await_output();
        if (stopping_ || refusals_left_ == 0 || reads != (error_.attempt == Call::read)) return {};
        if (call.data.nr == SYS_fallocate) return allocate(call);
        std::optional<Transfer> transfer = transfer_of(call);
        if (!transfer || transfer->length == 0) return {};
        const auto size = static_cast<std::uint64_t>(file.st_size);
        if (reads) return transfer->offset < size ? read(call, *transfer, file.st_ino) : Reply();
        if ((transfer->flags & O_APPEND) != 0) transfer->offset = size;
        return write(call, *transfer);
    }

    // The second round from now has begun after the program printed.
    void await_output() {
        if (!std::exchange(printed_, false)) return;
        for (const std::uint64_t seen = rounds_ + 2; rounds_ < seen && !stopping_;)
            std::this_thread::sleep_for(std::chrono::microseconds(200));
    }

    // Whether the fault applies to the call: it is the recorded one, or follows that.
    bool is_due(const seccomp_notif& call, bool alike, std::uint64_t weight) {
        if (reached_) return true;
        std::error_code closed;
        const std::string path = std::filesystem::read_symlink(descriptor_path(call), closed);
        if (!alike || name_key(path) != name_) return false;
        if (weight <= skipped_) {
            skipped_ -= weight;
            return false;
        }
        await_output();
        return !stopping_;
    }

    void set_fault(bool on) {
        if (std::exchange(faulty_, on) == on) return;
        if (const Result<void> set = fault_(on); !set) failure_ = set.error();
    }

    void start_fault(const UniqueFd& file) {
        if (faulty_) return;
        set_fault(true);
        blocks_ = blocks_of(file);
    }

    // `error` is as in Op, and empty for a success.
    void note(
        const UniqueFd& file, std::uint64_t offset, std::uint64_t length,
        std::optional<int> error) {
        PROMTACT_ASSERT(refusals_left_ > 0);
        if (error) --refusals_left_;
        if (!reached_) {
            const bool same = offset == error_.offset && length == error_.length;
            if (error == int{error_.error}) {
                answer_ = same ? Answer::same : Answer::similar;
            } else {
                // A success proves nothing if a mapping has kept a page in memory, or if the full
                // disk had blocks left.
                const bool proves = error_.attempt != Call::read && blocks_of(file) <= blocks_;
                if (same && !error && proves) answer_ = Answer::succeeded;
                refusals_left_ = 0;
            }
            reached_ = true;
        }
        if (refusals_left_ == 0 || error_.attempt == Call::read) set_fault(false);
    }

    Reply allocate(const seccomp_notif& call) {
        const auto& arguments = call.data.args;
        const auto mode = static_cast<int>(arguments[1]);
        if ((mode & FALLOC_FL_PUNCH_HOLE) != 0 || !is_due(call, is_fallocate(error_.attempt), 1))
            return {};
        const UniqueFd file = borrow_descriptor(call);
        if (!file) return {};
        start_fault(file);
        const int made = ::fallocate(
            file.get(), mode, static_cast<off_t>(arguments[2]), static_cast<off_t>(arguments[3]));
        const std::optional<int> error = made == 0 ? std::nullopt : std::optional(errno);
        note(file, arguments[2], arguments[3], error);
        return -error.value_or(0);
    }

    // The kernel may write a file back and evict it at any time.
    Reply read(const seccomp_notif& call, const Transfer& transfer, ino_t inode) {
        if (reached_ ? inode != unreadable_ : !is_due(call, true, 1)) return {};
        const UniqueFd file(
            ::open(descriptor_path(call).c_str(), O_RDONLY | O_NOATIME | O_CLOEXEC));
        if (!file) return {};
        unreadable_ = inode;
        ::sync_file_range(
            file.get(), 0, 0,
            SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
        ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
        ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_RANDOM);
        set_fault(true);
        char byte = 0;
        const ssize_t got = ::pread(file.get(), &byte, 1, static_cast<off_t>(transfer.offset));
        const std::optional<int> error = got >= 0 ? std::nullopt : std::optional(errno);
        note(file, transfer.offset, transfer.length, error);
        return error ? Reply(-*error) : Reply();
    }

    // Page by page, as the kernel copies when it has no larger folio. The disk fills up once the
    // recorded part of a short write is done.
    Reply write(const seccomp_notif& call, const Transfer& transfer) {
        constexpr std::uint64_t bytes_max = 256U << 20;
        struct alignas(page_bytes) Page {
            std::array<char, page_bytes> bytes;
        };
        const std::uint64_t length = transfer.length;
        if (!is_due(call, error_.attempt == Call::write, length) || length > bytes_max) return {};
        std::vector<Page> pages(whole_pages(length) / page_bytes);
        void* const copy = pages.data();
        const UniqueFd file = borrow_descriptor(call);
        const auto caller = static_cast<int>(call.pid);
        if (!file || trace::read_buffers(caller, transfer.buffers, copy, length) != length)
            return {};
        std::uint64_t done = 0;
        int error = 0;
        while (done < length && error == 0) {
            if (done >= error_.length - error_.data.size()) start_fault(file);
            const std::uint64_t at = transfer.offset + done;
            const bool direct = (transfer.flags & O_DIRECT) != 0;
            const std::size_t step =
                std::min(length - done, direct ? length : whole_pages(at + 1) - at);
            const char* from = static_cast<const char*>(copy) + done;
            const ssize_t count = transfer.moves_position
                                      ? ::write(file.get(), from, step)
                                      : ::pwrite(file.get(), from, step, static_cast<off_t>(at));
            if (count <= 0) error = count < 0 ? errno : EIO;
            done += static_cast<std::uint64_t>(std::max<ssize_t>(count, 0));
        }
        note(
            file, transfer.offset, length,
            error == 0 ? std::nullopt : std::optional(done > 0 ? 0 : error));
        return done > 0 ? static_cast<std::int64_t>(done) : -error;
    }

    UniqueFd ours_; // the child sends the listener through this pair
    UniqueFd theirs_;
    trace::SeccompProgram filter_{};
    std::atomic<std::uint64_t> rounds_{0}; // of proceed()
    std::atomic<Answer> answer_{Answer::missed};
    std::atomic<bool> reached_{false};
    Op error_;
    std::uint64_t name_;
    dev_t device_;
    Fault fault_;
    std::uint64_t skipped_ = 0; // calls or bytes that still come before the error
    std::uint64_t refusals_left_ = 0;
    ino_t unreadable_ = 0;
    blkcnt_t blocks_ = 0; // of the file, when the disk was filled
    bool faulty_ = false;
    bool printed_ = false;
    std::optional<Error> failure_{};
    std::atomic<bool> stopping_{false};
    std::thread thread_{};
};

} // namespace

bool RealError::can_repeat(const Op& op) noexcept {
    if (op.attempt == Call::read) return op.length > 0;
    if (op.mapped) return false;
    return op.error != EIO && (op.attempt == Call::write || is_fallocate(op.attempt));
}

Result<std::unique_ptr<RealError>>
RealError::create(const Model& model, const std::filesystem::path& data, Fault fault) {
    PROMTACT_ASSERT(model.first_error() != never);
    PROMTACT_ASSERT(can_repeat(model.op(model.first_error())));
    struct stat status {};
    std::array<int, 2> ends{};
    if (::stat(data.c_str(), &status) != 0 ||
        ::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return Error::from_errno(errno, "prepare an I/O error below " + data.string());
    }
    return std::unique_ptr<RealError>(
        std::make_unique<Supervisor>(model, status.st_dev, ends, std::move(fault)));
}

} // namespace promtact::crash_model
