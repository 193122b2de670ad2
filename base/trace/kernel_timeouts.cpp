// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <cmath>
#include <csignal>
#include <ctime>
#include <fstream>
#include <string>

#include <sys/ioctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <linux/futex.h>

#include <promtact/base/host/procfs.hpp>
#include <promtact/base/unique_fd.hpp>

#include "kernel_timeouts_internal.hpp"

namespace promtact::process {
namespace {

using Form = TimeoutArgument::Form;

struct WaitCall {
    std::uint32_t number = 0;
    TimeoutArgument timeout{};
};

constexpr std::array<WaitCall, 15> wait_calls{
    {{SYS_nanosleep, {0}},
     {SYS_clock_nanosleep, {2}},
     {SYS_futex, {3}},
     {old_poll, {2, Form::milliseconds}},
     {SYS_ppoll, {2}},
     {old_select, {4}},
     {SYS_pselect6, {4}},
     {old_epoll_wait, {3, Form::milliseconds}},
     {SYS_epoll_pwait, {3, Form::milliseconds}},
     {SYS_epoll_pwait2, {3}},
     {SYS_rt_sigtimedwait, {2}},
     {SYS_semtimedop, {3}},
     {SYS_io_getevents, {4}},
     {SYS_mq_timedsend, {4, Form::deadline}},
     {SYS_mq_timedreceive, {4, Form::deadline}}}};
constexpr std::array<std::uint32_t, 4> timer_calls{
    old_alarm, SYS_setitimer, SYS_timer_settime, SYS_timerfd_settime};

// Programs say "never" with a duration of over 10 years, or a deadline after the year 2160.
bool is_endless(double seconds, Form form) {
    return seconds > (form == Form::deadline ? 6e9 : 3.2e8);
}

double seconds_of(timespec time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

double host_seconds(clockid_t clock) {
    timespec now{};
    ::syscall(SYS_clock_gettime, clock, &now); // the simulator replaces the C library's function
    return seconds_of(now);
}

void fire_interval_timer(pid_t process, int which) {
    ::kill(process, which == ITIMER_REAL ? SIGALRM : which == ITIMER_PROF ? SIGPROF : SIGVTALRM);
}

// These two are true unless the timer may exist and was not fired.
bool fire_posix_timer(pid_t process, int id) {
    std::ifstream timers("/proc/" + std::to_string(process) + "/timers");
    if (!timers) return ::kill(process, 0) != 0;
    std::string line;
    while (std::getline(timers, line) && line != "ID: " + std::to_string(id)) {
    }
    if (!timers) return true; // it has been deleted
    // The next lines read "signal: 14/00000000000000ff" and "notify: signal/tid.123".
    siginfo_t info{};
    std::uintptr_t value = 0;
    std::string notify;
    pid_t target = 0;
    char slash = 0;
    timers >> line >> info.si_signo >> slash >> std::hex >> value >> std::dec >> line >> std::ws;
    std::getline(timers, notify, '.') >> target;
    if (!timers || notify.starts_with("none")) return false; // polled with timer_gettime
    info.si_code = SI_TIMER;
    info.si_timerid = id;
    info.si_ptr = reinterpret_cast<void*>(value);
    const long sent = notify.ends_with("/tid")
                          ? ::syscall(SYS_rt_tgsigqueueinfo, process, target, info.si_signo, &info)
                          : ::syscall(SYS_rt_sigqueueinfo, process, info.si_signo, &info);
    return sent == 0 || errno == ESRCH;
}

bool fire_descriptor_timer(pid_t process, int descriptor, std::int64_t passed_ns) {
    const UniqueFd handle(static_cast<int>(::syscall(SYS_pidfd_open, process, 0)));
    const UniqueFd timer(
        handle ? static_cast<int>(::syscall(SYS_pidfd_getfd, handle.get(), descriptor, 0)) : -1);
    if (!timer) return errno == ESRCH || errno == EBADF;
    itimerspec setting{};
    if (::timerfd_gettime(timer.get(), &setting) != 0 || seconds_of(setting.it_value) <= 0)
        return true; // it has been closed, or has expired
    if (const double period = seconds_of(setting.it_interval); period > 0) {
        auto ticks = 1 + static_cast<std::uint64_t>(static_cast<double>(passed_ns) / 1e9 / period);
        return ::ioctl(timer.get(), set_timer_ticks, &ticks) == 0;
    }
    setting.it_value = {0, 1};
    return ::timerfd_settime(timer.get(), 0, &setting, nullptr) == 0;
}

} // namespace

pid_t process_of(pid_t thread) {
    const auto process = static_cast<pid_t>(thread_status(thread, "Tgid").value_or(0));
    // /proc may be that of another PID namespace.
    return ::syscall(SYS_tgkill, process, thread, 0) == 0 ? process : thread;
}

std::optional<TimeoutArgument> timeout_argument(const Registers& registers) {
    const auto* call = std::ranges::find(wait_calls, registers.number, &WaitCall::number);
    if (call == wait_calls.end()) return std::nullopt;
    TimeoutArgument timeout = call->timeout;
    if (call->number == SYS_clock_nanosleep && (registers.arguments[1] & TIMER_ABSTIME) != 0)
        timeout.form = Form::deadline;
    if (call->number != SYS_futex) return timeout;
    switch (static_cast<int>(registers.arguments[1]) & FUTEX_CMD_MASK) {
    case FUTEX_WAIT:
        return timeout;
    case FUTEX_WAIT_BITSET:
    case FUTEX_WAIT_REQUEUE_PI:
    case FUTEX_LOCK_PI:
    case FUTEX_LOCK_PI2:
        return TimeoutArgument{timeout.index, Form::deadline};
    default:
        return std::nullopt;
    }
}

bool sets_timer(const Registers& registers) {
    return std::ranges::find(timer_calls, registers.number) != timer_calls.end();
}

void trace_timeouts(trace::SeccompFilter& filter) {
    filter.refuse(SYS_io_uring_setup, ENOSYS);
    for (const std::uint32_t number : timer_calls)
        filter.trace(number);
    for (const auto& [number, timeout] : wait_calls) {
        if (timeout.form == Form::milliseconds) {
            // The timeout is positive.
            filter.trace(
                number, {{.index = timeout.index, .same = 1U << 31, .differs = INT32_MAX}});
        } else {
            filter.trace(number, {trace::argument_not_null(timeout.index)});
        }
    }
}

bool KernelTimeouts::begin_wait(pid_t thread, Registers& registers, TimeoutArgument timeout) {
    if (const auto earlier = waits_.extract(thread); earlier && earlier.mapped() == Wait::restarted)
        return true;
    std::time_t seconds = 0; // the first member of both timespec and timeval
    const bool pointer = timeout.form != Form::milliseconds;
    if (pointer && !read_from(thread, registers.arguments[timeout.index], seconds)) return false;
    if (!is_endless(static_cast<double>(seconds), timeout.form)) waits_[thread] = Wait::blocked;
    return false;
}

void KernelTimeouts::end_wait(pid_t thread, Registers& registers) {
    const std::int64_t result = registers.result;
    const auto wait = waits_.extract(thread);
    if (!wait) return;
    const bool expired = wait.mapped() == Wait::interrupted &&
                         (result == restart_call || result == continue_call || result == -EINTR);
    // restart_syscall would hide the rest of the wait from the filter.
    if (expired || result == continue_call) registers.result = restart_call;
    if (expired) waits_[thread] = Wait::restarted;
}

void KernelTimeouts::forget(pid_t thread, bool exited) {
    waits_.erase(thread);
    if (!exited) return;
    std::erase_if(timers_, [&](const auto& timer) { return std::get<0>(timer.first) == thread; });
}

void KernelTimeouts::note_timer(pid_t thread, const Registers& registers, std::int64_t offset_ns) {
    const std::uint64_t call = registers.number;
    itimerspec setting{};
    TimerKind kind = TimerKind::interval;
    if (call == old_alarm) {
        setting.it_value.tv_sec = static_cast<std::uint32_t>(registers.arguments[0]);
    } else if (call != SYS_setitimer) {
        kind = call == SYS_timer_settime ? TimerKind::posix : TimerKind::descriptor;
        read_from(thread, registers.arguments[2], setting);
    } else if (read_from(thread, registers.arguments[1], setting)) { // an itimerval
        setting.it_value.tv_nsec *= 1000;
    }
    const int number = call == old_alarm ? ITIMER_REAL : static_cast<int>(registers.arguments[0]);
    const TimerId id{process_of(thread), kind, number};
    timers_.erase(id);
    double left = seconds_of(setting.it_value);
    if (left <= 0) return;
    if (kind != TimerKind::interval && (registers.arguments[1] & TIMER_ABSTIME) != 0) {
        // The call does not name the clock, but only a date is this large.
        const clockid_t clock = left > 1e9 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
        left -= host_seconds(clock) + static_cast<double>(offset_ns) / 1e9;
    }
    if (is_endless(left, Form::duration)) return;
    const bool periodic = seconds_of(setting.it_interval) > 0;
    timers_[id] = periodic ? HUGE_VAL : host_seconds(CLOCK_MONOTONIC) + left;
}

bool KernelTimeouts::expire(std::int64_t passed_ns) {
    for (auto& [thread, wait] : waits_) {
        if (wait != Wait::blocked) continue;
        wait = Wait::interrupted;
        ::ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr);
    }
    bool all = true;
    const double now = host_seconds(CLOCK_MONOTONIC);
    for (const auto& [id, over] : timers_) {
        const auto [process, kind, number] = id;
        if (over < now) continue;
        if (kind == TimerKind::interval) fire_interval_timer(process, number);
        if (kind == TimerKind::posix) all &= fire_posix_timer(process, number);
        if (kind == TimerKind::descriptor) all &= fire_descriptor_timer(process, number, passed_ns);
    }
    std::erase_if(timers_, [](const auto& timer) { return std::isfinite(timer.second); });
    return all;
}

} // namespace promtact::process
