// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <deque>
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
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/trace/ignored_signals.hpp>

#include "kernel_timeouts_internal.hpp"

namespace promtact::process {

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

std::uint64_t signal_set(int thread, std::string_view field) {
    return thread_status(thread, field, 16).value_or(0);
}

bool ignores(int thread, int signal) {
    const bool by_default = signal == SIGCHLD || signal == SIGURG || signal == SIGWINCH;
    const std::uint64_t bit = std::uint64_t{1} << (signal - 1);
    if (by_default) return (signal_set(thread, "SigCgt") & bit) == 0;
    return (signal_set(thread, "SigIgn") & bit) != 0;
}

// It asks no file system, since a FUSE server may be waiting for the tracer.
mode_t file_type(int thread, std::uint64_t fd) {
    const std::string path = trace::descriptor_link(thread, static_cast<int>(fd));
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
    const std::uint64_t number = call.number;
    Transfer all;
    bool possible = true;
    if (number == SYS_write || number == SYS_writev) {
        all.buffers = {{call.arguments[1], call.arguments[2]}};
        if (number == SYS_writev)
            all.buffers = vector_at(thread, call.arguments[1], call.arguments[2]);
    } else if (number == SYS_sendto || number == SYS_recvfrom) {
        all = {.flags = call.arguments[3], .buffers = {{call.arguments[1], call.arguments[2]}}};
    } else if (msghdr message{}; (number == SYS_sendmsg || number == SYS_recvmsg) &&
                                 read_from(thread, call.arguments[1], message)) {
        const auto vector = reinterpret_cast<std::uint64_t>(message.msg_iov);
        all = {
            .flags = call.arguments[2], .buffers = vector_at(thread, vector, message.msg_iovlen)};
        possible = number == SYS_sendmsg || message.msg_controllen == 0;
    }
    const bool receives = number == SYS_recvfrom || number == SYS_recvmsg;
    if ((all.flags & MSG_DONTWAIT) != 0 || (receives && (all.flags & MSG_WAITALL) == 0)) return {};
    if (possible && (all.flags & (MSG_PEEK | MSG_OOB | MSG_ZEROCOPY | MSG_FASTOPEN)) == 0)
        all.call = receives ? SYS_recvfrom : SYS_sendto;
    return all;
}

// Whether the call is none that can be continued, and has done less than it was asked to.
bool stays_short(int thread, const Registers& call) {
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
        return one.first == call.number && std::cmp_less(call.result, call.arguments[one.second]);
    });
    return is_short && (call.number != SYS_read || S_ISCHR(file_type(thread, call.arguments[0])));
}

bool may_be_cut_short(int thread, const Registers& call) {
    if (call.result <= 0) return call.result == -EINTR;
    Transfer rest = requested_by(thread, call);
    rest.advance(static_cast<std::uint64_t>(call.result));
    return !rest.buffers.empty() || stays_short(thread, call);
}

// Has no buffers if the call is to return as it is.
Transfer rest_of(int thread, const Registers& call, const std::function<void()>& on_change) {
    if (stays_short(thread, call)) on_change();
    Transfer rest = requested_by(thread, call);
    rest.advance(static_cast<std::uint64_t>(call.result));
    const mode_t type = rest.buffers.empty() ? 0 : file_type(thread, call.arguments[0]);
    if (!S_ISSOCK(type) && !S_ISFIFO(type) && !S_ISCHR(type)) return {};
    const UniqueFd owner(static_cast<int>(::syscall(SYS_pidfd_open, process_of(thread), 0)));
    const UniqueFd file(
        static_cast<int>(::syscall(SYS_pidfd_getfd, owner.get(), call.arguments[0], 0)));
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
std::optional<Clock::time_point>
deadline_of(int thread, const Registers& call, TimeoutArgument timeout) {
    const std::uint64_t given = call.arguments[timeout.index];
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
        PROMTACT_ASSERT(rest_.buffers.empty() || !deadline_);
    }

    [[nodiscard]] const Registers& original() const noexcept { return original_; }

    void issue() const {
        Registers call = original_;
        call.next = Registers::Next::repeat;
        if (deadline_) {
            shorten_timeout(call);
        } else if (!rest_.buffers.empty()) {
            const ignored_signals::Buffer buffer = rest_.buffers.front();
            call.number = rest_.call;
            call.arguments = {call.arguments[0], buffer.address, buffer.size, rest_.flags};
        }
        call.store(thread_);
    }

    // At the entry or the exit of the call. Returns whether there is more to do.
    bool step() {
        inside_ = !inside_;
        if (inside_) return true;
        const auto call = Registers::at_exit(thread_, original_.arguments[0]);
        if (!call) return true;
        const bool more = add(call->result);
        more ? issue() : end(Registers::Next::finish);
        return more;
    }

    // Returns to the program with the result so far.
    void end(Registers::Next how) {
        original_.next = how;
        original_.store(thread_);
    }

  private:
    bool add(std::int64_t result) {
        if (result == -EINTR || (result <= restart_if_allowed && result >= continue_call))
            return true;
        const bool waits = rest_.buffers.empty();
        if (waits) original_.result = result;
        if (waits || result <= 0) return false;
        original_.result += result;
        const auto count = static_cast<std::uint64_t>(result);
        const bool whole = count == rest_.buffers.front().size;
        rest_.advance(count);
        if (rest_.buffers.empty()) return false;
        // Without a signal, an error or the end of the stream has shortened it.
        return whole || ignored_signals::signal_set(thread_, "ShdPnd") != 0 ||
               ignored_signals::signal_set(thread_, "SigPnd") != 0;
    }

    void shorten_timeout(Registers& call) const {
        const TimeoutArgument timeout = *timeout_argument(original_);
        const std::chrono::nanoseconds left =
            std::max(*deadline_ - Clock::now(), Clock::duration{});
        const timespec time{left.count() / 1'000'000'000, left.count() % 1'000'000'000};
        const std::uint64_t copy = call.scratch(sizeof time);
        if (timeout.form == TimeoutArgument::Form::milliseconds) {
            call.arguments[timeout.index] = static_cast<std::uint64_t>(
                std::chrono::ceil<std::chrono::milliseconds>(left).count());
        } else if (write_to(thread_, copy, time)) {
            call.arguments[timeout.index] = copy;
        }
    }

    int thread_;
    Registers original_;
    ignored_signals::Transfer rest_;
    std::optional<Clock::time_point> deadline_; // set for a timed wait
    bool inside_ = false;
};

// For when Registers are not exact at a signal. A handler that has interrupted a call returns to
// the end of that call, and leaves any value in place of the first argument.
class IgnoredSignals::HandlerReturns {
  public:
    // At a signal that may run a handler.
    void note(int thread, const Registers& call) {
        auto& first = sites_[thread].try_emplace(site_of(call), call.arguments[0]).first->second;
        if (first != call.arguments[0]) first.reset();
    }
    // False if the first argument may be what a handler has left, or unknown.
    bool trusts(int thread, const Registers& call) {
        if (call.arguments[0] == static_cast<std::uint64_t>(call.result)) return false;
        const auto& sites = sites_[thread];
        const auto site = sites.find(site_of(call));
        return site == sites.end() || site->second == call.arguments[0];
    }
    void forget(int thread) { sites_.erase(thread); }

  private:
    using Site = std::pair<std::uint64_t, std::uint64_t>;
    static Site site_of(const Registers& call) { return {call.return_address(), call.stack()}; }

    // By thread: the first argument that all interrupted calls at a site have had.
    std::map<int, std::map<Site, std::optional<std::uint64_t>>> sites_;
};

// Returns whether the thread now has a Remainder.
bool IgnoredSignals::begin(int thread, int signal) {
    const bool exact = Registers::exact_at_signal;
    auto call = Registers::at_signal(thread);
    if (!call) return false;
    const bool interrupted = call->result == -EINTR;
    if (exact && call->result <= 0 && !interrupted) return false;
    if (!ignored_signals::ignores(thread, signal)) {
        if (!exact) handlers_->note(thread, *call);
        return false;
    }
    const bool wide = call->is_64_bit();
    if (wide && !ignored_signals::may_be_cut_short(thread, *call)) return false;
    if (exact ? !wide && !interrupted : !wide || !handlers_->trusts(thread, *call)) {
        on_change_();
        return false;
    }
    ignored_signals::Transfer rest;
    std::optional<Remainder::Clock::time_point> deadline;
    if (interrupted) {
        const auto timeout = wide ? timeout_argument(*call) : std::nullopt;
        if (timeout) deadline = ignored_signals::deadline_of(thread, *call, *timeout);
        if (deadline || !timeout) on_change_(); // a socket's timeout starts again, for example
        if (!deadline && exact) {
            call->result = restart_call;
            call->store(thread);
            return false;
        }
    } else {
        rest = ignored_signals::rest_of(thread, *call, on_change_);
        if (rest.buffers.empty()) return false;
    }
    (calls_[thread] = std::make_unique<Remainder>(thread, *call, std::move(rest), deadline))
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
        handlers_->forget(thread);
    } else if (call == calls_.end()) {
        taken = event == 0 && !at_call && begin(thread, signal);
    } else if (at_call) {
        taken = true;
        if (!call->second->step()) calls_.erase(call);
    } else if (
        event == PTRACE_EVENT_SECCOMP || (event == 0 && ignored_signals::ignores(thread, signal))) {
        taken = true;
    } else { // this would have interrupted the call without a tracer too
        if (!Registers::exact_at_signal) handlers_->note(thread, call->second->original());
        call->second->end(Registers::Next::answer);
        calls_.erase(call);
    }
    if (!taken) return next_ != nullptr && next_->take(thread, status);
    ::ptrace(calls_.contains(thread) ? PTRACE_SYSCALL : PTRACE_CONT, thread, nullptr, nullptr);
    return true;
}

IgnoredSignals::IgnoredSignals(std::function<void()> on_change, TracerGuest* next)
    : on_change_(std::move(on_change)), next_(next), handlers_(std::make_unique<HandlerReturns>()) {
}

IgnoredSignals::~IgnoredSignals() = default;

void IgnoredSignals::before_wait() {
    if (next_ != nullptr) next_->before_wait();
}

} // namespace promtact::process
