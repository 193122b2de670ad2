// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <string>
#include <tuple>
#include <vector>

#include <sys/ioctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/unique_fd.hpp>

#include "kernel_timeouts_internal.hpp"
#include "wall_deadlines_internal.hpp"

namespace promtact::process {
namespace {

constexpr std::int64_t ns_per_wall_second = 1'000'000'000;

bool is_zero(timespec time) {
    return time.tv_sec == 0 && time.tv_nsec == 0;
}

timespec host_wall_time() {
    timespec now{};
    ::syscall(SYS_clock_gettime, CLOCK_REALTIME, &now); // the simulator replaces the C function
    return now;
}

// A copy of another process's timerfd.
struct DescriptorTimer {
    UniqueFd fd{};
    itimerspec setting{}; // with a deadline in the host's time
    int clock = -1;
    int flags = 0;
    std::uint64_t ticks = 0; // that nobody has read

    [[nodiscard]] bool follows_wall_clock() const {
        return (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_ALARM) &&
               (flags & TFD_TIMER_ABSTIME) != 0;
    }
};

DescriptorTimer read_descriptor_timer(UniqueFd fd) {
    DescriptorTimer timer{std::move(fd)};
    if (::timerfd_gettime(timer.fd.get(), &timer.setting) != 0) return timer;
    if (timespec& value = timer.setting.it_value; !is_zero(value)) {
        const timespec now = host_wall_time();
        value = shifted({value.tv_sec + now.tv_sec, value.tv_nsec}, now.tv_nsec);
    }
    std::ifstream fields("/proc/self/fdinfo/" + std::to_string(timer.fd.get()));
    for (std::string word; fields >> word;) {
        if (word == "clockid:") fields >> timer.clock;
        if (word == "ticks:") fields >> timer.ticks;
        if (word == "settime") fields >> word >> std::oct >> timer.flags >> std::dec;
    }
    return timer;
}

// False if the process may have a timer that was not added.
bool add_descriptor_timers(pid_t process, std::vector<DescriptorTimer>& timers) {
    const UniqueFd handle(static_cast<int>(::syscall(SYS_pidfd_open, process, 0)));
    if (!handle) return errno == ESRCH || errno == EINVAL || errno == ENOENT; // gone, or a thread
    const std::filesystem::path directory = "/proc/" + std::to_string(process) + "/fd";
    for (const std::string& name : list_directory(directory).value_or(std::vector<std::string>{})) {
        std::error_code closed;
        if (std::filesystem::read_symlink(directory / name, closed) != "anon_inode:[timerfd]")
            continue;
        UniqueFd copy(static_cast<int>(
            ::syscall(SYS_pidfd_getfd, handle.get(), parse_u64(name).value_or(0), 0)));
        if (!copy && errno != ESRCH && errno != EBADF) return false;
        DescriptorTimer timer = read_descriptor_timer(std::move(copy));
        if (timer.follows_wall_clock()) timers.push_back(std::move(timer));
    }
    return true;
}

bool posix_timer_may_exist(pid_t process, int id) {
    std::ifstream timers("/proc/" + std::to_string(process) + "/timers");
    if (!timers) return true;
    std::string line;
    while (std::getline(timers, line) && line != "ID: " + std::to_string(id)) {
    }
    return !timers.fail();
}

} // namespace

timespec shifted(timespec time, std::int64_t ns) {
    if (time.tv_sec > INT64_MAX / 2) return time;
    const std::int64_t fraction = time.tv_nsec + ns % ns_per_wall_second + ns_per_wall_second;
    const std::int64_t seconds =
        time.tv_sec + ns / ns_per_wall_second + fraction / ns_per_wall_second - 1;
    return seconds < 0 ? timespec{} : timespec{seconds, fraction % ns_per_wall_second};
}

void WallDeadlines::forget(pid_t thread, bool exited) {
    calls_.erase(thread);
    std::erase_if(posix_timers_, [&](const auto& timer) { return timer.first.first == thread; });
    if (exited) threads_.erase(thread);
}

void WallDeadlines::begin_wait(pid_t thread) {
    calls_[thread] = {.waits = true};
}

bool WallDeadlines::begin_timer(
    pid_t thread, const Registers& registers, const itimerspec& setting) {
    calls_[thread] = {};
    // The call does not name the clock, but only a date is this large.
    const bool wall =
        (registers.arguments[1] & TIMER_ABSTIME) != 0 && setting.it_value.tv_sec > 1'000'000'000;
    if (registers.number == SYS_timerfd_settime) {
        has_descriptor_timers_ |= wall;
    } else if (wall || !posix_timers_.empty()) {
        const std::pair id(process_of(thread), static_cast<int>(registers.arguments[0]));
        posix_timers_.erase(id);
        if (wall) posix_timers_[id] = setting;
    }
    return wall;
}

void WallDeadlines::end_call(pid_t thread, Registers& registers) {
    const auto entry = calls_.extract(thread);
    if (!entry) return;
    const Call call = entry.mapped();
    const std::int64_t result = registers.result;
    // restart_syscall would keep the old deadline, and hide the rest of the wait from the filter.
    if (result == continue_call) registers.result = restart_call;
    const bool ends_with_0 = !call.waits || registers.number == SYS_clock_nanosleep;
    if (!call.overtaken || result != (ends_with_0 ? 0 : -ETIMEDOUT)) return;
    registers.next = Registers::Next::repeat;
}

bool WallDeadlines::step(std::int64_t offset_ns) {
    PROMTACT_ASSERT(offset_ns != offset_ns_);
    for (auto& [thread, call] : calls_) {
        call.overtaken = true;
        // The kernel then repeats the call, whose deadline is translated again.
        if (call.waits) ::ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr);
    }
    const bool pending = has_pending_posix_timer();
    const std::int64_t step_ns = offset_ns - std::exchange(offset_ns_, offset_ns);
    return (!has_descriptor_timers_ || move_descriptor_timers(step_ns)) && !pending;
}

// All are read before any is set, so that a timer with several descriptors moves once.
bool WallDeadlines::move_descriptor_timers(std::int64_t step_ns) const {
    bool all = true;
    std::vector<DescriptorTimer> timers;
    for (const pid_t thread : threads_)
        all &= add_descriptor_timers(thread, timers);
    for (DescriptorTimer& timer : timers) {
        all &= (timer.flags & TFD_TIMER_CANCEL_ON_SET) == 0; // only a real step cancels it
        timespec& deadline = timer.setting.it_value;
        if (is_zero(deadline)) continue;
        deadline = shifted(deadline, -step_ns);
        all &= ::timerfd_settime(timer.fd.get(), timer.flags, &timer.setting, nullptr) == 0;
        if (timer.ticks > 0) all &= ::ioctl(timer.fd.get(), set_timer_ticks, &timer.ticks) == 0;
    }
    return all;
}

// Only its own process can set such a timer.
bool WallDeadlines::has_pending_posix_timer() const {
    const timespec now = shifted(host_wall_time(), offset_ns_);
    return std::ranges::any_of(posix_timers_, [&](const auto& timer) {
        const timespec at = timer.second.it_value;
        const bool ahead = std::tie(at.tv_sec, at.tv_nsec) > std::tie(now.tv_sec, now.tv_nsec);
        return (ahead || !is_zero(timer.second.it_interval)) &&
               posix_timer_may_exist(timer.first.first, timer.first.second);
    });
}

} // namespace promtact::process
