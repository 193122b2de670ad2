// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <deque>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/ignored_signals.hpp>
#include <promtact/base/unique_fd.hpp>

#if defined(__x86_64__)
#include "kernel_timeouts_internal.hpp"
#endif

namespace promtact::process {

#if defined(__x86_64__)

namespace ignored_signals {

using Clock = std::chrono::steady_clock;

// As struct iovec, in the memory of the tracee.
struct Buffer {
    std::uint64_t address = 0;
    std::uint64_t size = 0;
};

// What is left of a transfer, for write(), sendto() or recvfrom().
struct Transfer {
    std::uint64_t call = 0;
    std::uint64_t flags = 0;
    std::deque<Buffer> buffers{};

    void advance(std::uint64_t bytes) {
        for (; !buffers.empty() && buffers.front().size <= bytes; buffers.pop_front())
            bytes -= buffers.front().size;
        if (buffers.empty()) return;
        buffers.front().address += bytes;
        buffers.front().size -= bytes;
    }
};

namespace {

std::int64_t result_of(const Registers& call) {
    return static_cast<std::int64_t>(call.rax);
}

std::uint64_t signal_set(int thread, std::string_view field) {
    std::ifstream status("/proc/" + std::to_string(thread) + "/status");
    std::string word;
    std::getline(status, word); // the program's name
    while (status >> word && word != field) {
    }
    std::uint64_t set = 0;
    status >> std::hex >> set;
    return set;
}

bool ignores(int thread, int signal) {
    const bool by_default = signal == SIGCHLD || signal == SIGURG || signal == SIGWINCH;
    const std::uint64_t bit = std::uint64_t{1} << (signal - 1);
    if (by_default) return (signal_set(thread, "SigCgt:") & bit) == 0;
    return (signal_set(thread, "SigIgn:") & bit) != 0;
}

// It asks no file system, since a FUSE server may be waiting for the tracer.
mode_t file_type(int thread, std::uint64_t fd) {
    const std::string path =
        "/proc/" + std::to_string(thread) + "/fd/" + std::to_string(static_cast<int>(fd));
    struct statx status {};
    ::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_TYPE, &status);
    return status.stx_mode & mode_t{S_IFMT};
}

std::deque<Buffer> vector_at(int thread, std::uint64_t address, std::uint64_t count) {
    std::deque<Buffer> all;
    for (Buffer one; all.size() < std::min<std::uint64_t>(count, UIO_MAXIOV) &&
                     read_from(thread, address + all.size() * sizeof one, one);) {
        all.push_back(one);
    }
    return all;
}

// All that the call asked for, unless it may return less anyway. Without a `call` in the result,
// the rest cannot be requested.
Transfer requested_by(int thread, const Registers& call) {
    const std::uint64_t number = call.orig_rax;
    Transfer all;
    bool possible = true;
    if (number == SYS_write || number == SYS_writev) {
        all.buffers = {{call.rsi, call.rdx}};
        if (number == SYS_writev) all.buffers = vector_at(thread, call.rsi, call.rdx);
    } else if (number == SYS_sendto || number == SYS_recvfrom) {
        all = {.flags = call.r10, .buffers = {{call.rsi, call.rdx}}};
    } else if (msghdr message{}; (number == SYS_sendmsg || number == SYS_recvmsg) &&
                                 read_from(thread, call.rsi, message)) {
        const auto vector = reinterpret_cast<std::uint64_t>(message.msg_iov);
        all = {.flags = call.rdx, .buffers = vector_at(thread, vector, message.msg_iovlen)};
        possible = number == SYS_sendmsg || message.msg_controllen == 0;
    }
    const bool receives = number == SYS_recvfrom || number == SYS_recvmsg;
    if ((all.flags & MSG_DONTWAIT) != 0 || (receives && (all.flags & MSG_WAITALL) == 0)) return {};
    if (possible && (all.flags & (MSG_PEEK | MSG_OOB | MSG_ZEROCOPY | MSG_FASTOPEN)) == 0)
        all.call = receives ? SYS_recvfrom : SYS_sendto;
    return all;
}

// Whether the call is none that can be continued, and has done less than it was asked to.
bool stays_short(int thread, Registers call) {
    constexpr auto counts = std::to_array<std::pair<std::uint64_t, std::size_t>>(
        {{SYS_sendfile, 3},
         {SYS_splice, 4},
         {SYS_sendmmsg, 2},
         {SYS_recvmmsg, 2},
         {SYS_getrandom, 1},
         {SYS_io_getevents, 1},
         {SYS_io_pgetevents, 1},
         {SYS_read, 2}});
    const bool is_short = std::ranges::any_of(counts, [&](const auto& one) {
        return one.first == call.orig_rax && call.rax < argument(call, one.second);
    });
    return is_short && (call.orig_rax != SYS_read || S_ISCHR(file_type(thread, call.rdi)));
}

// Has no buffers if the call is to return as it is.
Transfer rest_of(int thread, const Registers& call, const std::function<void()>& on_change) {
    if (stays_short(thread, call)) on_change();
    Transfer rest = requested_by(thread, call);
    rest.advance(call.rax);
    const mode_t type = rest.buffers.empty() ? 0 : file_type(thread, call.rdi);
    if (!S_ISSOCK(type) && !S_ISFIFO(type) && !S_ISCHR(type)) return {};
    const UniqueFd owner(static_cast<int>(::syscall(SYS_pidfd_open, process_of(thread), 0)));
    const UniqueFd file(static_cast<int>(::syscall(SYS_pidfd_getfd, owner.get(), call.rdi, 0)));
    if (file && (::fcntl(file.get(), F_GETFL) & O_NONBLOCK) != 0) return {};
    const auto option = [&file](int name, auto value) {
        socklen_t size = sizeof value;
        ::getsockopt(file.get(), SOL_SOCKET, name, &value, &size);
        return value;
    };
    if (option(SO_TYPE, int{SOCK_STREAM}) != SOCK_STREAM) return {};
    const timeval limit = option(rest.call == SYS_recvfrom ? SO_RCVTIMEO : SO_SNDTIMEO, timeval{});
    if (!file || rest.call == 0 || limit.tv_sec != 0 || limit.tv_usec != 0) on_change();
    if (!file || rest.call == 0) return {};
    if (rest.call == SYS_sendto) rest.flags |= MSG_NOSIGNAL; // a partial send raises no SIGPIPE
    if (!S_ISSOCK(type)) rest.call = SYS_write;
    return rest;
}

// Unset if the wait is endless.
std::optional<Clock::time_point> deadline_of(int thread, Registers call, TimeoutArgument timeout) {
    const std::uint64_t given = argument(call, timeout.index);
    if (timeout.form == TimeoutArgument::Form::milliseconds) {
        if (static_cast<int>(given) < 0) return std::nullopt;
        return Clock::now() + std::chrono::milliseconds(static_cast<int>(given));
    }
    timespec time{};
    if (timeout.form == TimeoutArgument::Form::deadline || !read_from(thread, given, time) ||
        time.tv_sec > INT32_MAX) {
        return std::nullopt;
    }
    return Clock::now() + std::chrono::seconds(time.tv_sec) +
           std::chrono::nanoseconds(time.tv_nsec);
}

} // namespace
} // namespace ignored_signals

// The rest of one call. Until it ends, the thread executes nothing but its system call instruction,
// so its original registers can be put back at any stop outside the call.
class IgnoredSignals::Remainder {
  public:
    using Clock = ignored_signals::Clock;

    Remainder(
        int thread, const Registers& call, ignored_signals::Transfer rest,
        std::optional<Clock::time_point> deadline)
        : thread_(thread), original_(call), rest_(std::move(rest)), deadline_(deadline) {
        PROMTACT_ASSERT(rest_.buffers.empty() == deadline_.has_value());
    }

    void issue() const {
        constexpr std::uint64_t instruction_bytes = 2;
        Registers call = original_;
        call.rip -= instruction_bytes;
        call.rax = deadline_ ? call.orig_rax : rest_.call;
        call.orig_rax = UINT64_MAX;
        if (deadline_) {
            shorten_timeout(call);
        } else {
            call.rsi = rest_.buffers.front().address;
            call.rdx = rest_.buffers.front().size;
            call.r10 = rest_.flags;
            call.r8 = call.r9 = 0;
        }
        ::ptrace(PTRACE_SETREGS, thread_, nullptr, &call);
    }

    // At the entry or the exit of the call. Returns whether there is more to do.
    bool step() {
        inside_ = !inside_;
        Registers call{};
        if (inside_ || ::ptrace(PTRACE_GETREGS, thread_, nullptr, &call) != 0) return true;
        const bool more = add(ignored_signals::result_of(call));
        more ? issue() : finish();
        return more;
    }

    // Returns to the program with the result so far.
    void finish() {
        original_.orig_rax = UINT64_MAX; // so that no further signal continues it
        ::ptrace(PTRACE_SETREGS, thread_, nullptr, &original_);
    }

  private:
    bool add(std::int64_t result) {
        constexpr std::int64_t restart_if_allowed = -512; // ERESTARTSYS
        if (result == -EINTR || result == restart_if_allowed) return true;
        const auto count = static_cast<std::uint64_t>(result);
        if (deadline_) original_.rax = count;
        if (deadline_ || result <= 0) return false;
        original_.rax += count;
        const bool whole = count == rest_.buffers.front().size;
        rest_.advance(count);
        if (rest_.buffers.empty()) return false;
        // Without a signal, an error or the end of the stream has shortened it.
        return whole || ignored_signals::signal_set(thread_, "ShdPnd:") != 0 ||
               ignored_signals::signal_set(thread_, "SigPnd:") != 0;
    }

    void shorten_timeout(Registers& call) const {
        constexpr std::uint64_t red_zone = 128;
        const TimeoutArgument timeout = *timeout_argument(original_);
        const std::chrono::nanoseconds left =
            std::max(*deadline_ - Clock::now(), Clock::duration{});
        const timespec time{left.count() / 1'000'000'000, left.count() % 1'000'000'000};
        const std::uint64_t copy = call.rsp - red_zone - sizeof time;
        if (timeout.form == TimeoutArgument::Form::milliseconds) {
            argument(call, timeout.index) = static_cast<std::uint64_t>(
                std::chrono::ceil<std::chrono::milliseconds>(left).count());
        } else if (write_to(thread_, copy, time)) {
            argument(call, timeout.index) = copy;
        }
    }

    int thread_;
    Registers original_;
    ignored_signals::Transfer rest_;
    std::optional<Clock::time_point> deadline_; // set for a wait
    bool inside_ = false;
};

// Returns whether the thread now has a Remainder.
bool IgnoredSignals::begin(int thread, int signal) {
    constexpr std::uint64_t code_segment_64 = 0x33;
    Registers call{};
    if (::ptrace(PTRACE_GETREGS, thread, nullptr, &call) != 0) return false;
    const std::int64_t result = ignored_signals::result_of(call);
    if (static_cast<int>(call.orig_rax) < 0 || (result <= 0 && result != -EINTR)) return false;
    if (!ignored_signals::ignores(thread, signal)) return false;
    const bool wide = call.cs == code_segment_64;
    ignored_signals::Transfer rest;
    std::optional<Remainder::Clock::time_point> deadline;
    if (result == -EINTR) {
        const auto timeout = wide ? timeout_argument(call) : std::nullopt;
        if (timeout) deadline = ignored_signals::deadline_of(thread, call, *timeout);
        if (deadline || !timeout) on_change_(); // a socket's timeout starts again, for example
        if (!deadline) {
            call.rax = static_cast<std::uint64_t>(restart_call);
            ::ptrace(PTRACE_SETREGS, thread, nullptr, &call);
        }
    } else if (wide) {
        rest = ignored_signals::rest_of(thread, call, on_change_);
    } else {
        on_change_();
    }
    if (!deadline && rest.buffers.empty()) return false;
    (calls_[thread] = std::make_unique<Remainder>(thread, call, std::move(rest), deadline))
        ->issue();
    return true;
}

bool IgnoredSignals::take(int thread, int status) {
    const int event = status >> 16;
    const int signal = WSTOPSIG(status);
    const bool at_call = signal == (SIGTRAP | 0x80);
    const auto call = calls_.find(thread);
    bool taken = false;
    if (!WIFSTOPPED(status) || event == PTRACE_EVENT_EXEC) {
        calls_.erase(thread);
    } else if (call == calls_.end()) {
        taken = event == 0 && !at_call && begin(thread, signal);
    } else if (at_call) {
        taken = true;
        if (!call->second->step()) calls_.erase(call);
    } else if (
        event == PTRACE_EVENT_SECCOMP || (event == 0 && ignored_signals::ignores(thread, signal))) {
        taken = true;
    } else { // this would have interrupted the call without a tracer too
        call->second->finish();
        calls_.erase(call);
    }
    if (!taken) return next_ != nullptr && next_->take(thread, status);
    ::ptrace(calls_.contains(thread) ? PTRACE_SYSCALL : PTRACE_CONT, thread, nullptr, nullptr);
    return true;
}

#else

class IgnoredSignals::Remainder {};

bool IgnoredSignals::take(int thread, int status) {
    return next_ != nullptr && next_->take(thread, status);
}

#endif

IgnoredSignals::IgnoredSignals(std::function<void()> on_change, TracerGuest* next)
    : on_change_(std::move(on_change)), next_(next) {}

IgnoredSignals::~IgnoredSignals() = default;

void IgnoredSignals::before_wait() {
    if (next_ != nullptr) next_->before_wait();
}

} // namespace promtact::process
