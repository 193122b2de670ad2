// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string_view>

#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>

#include <promtact/base/seccomp_filter.hpp>

#include "unshifted_time_internal.hpp"

namespace promtact::process {
namespace {

bool names_clock_file(pid_t thread, std::uint64_t address) {
    // Two pieces, because the path may end just before a page that is not mapped.
    constexpr std::uint64_t page = 4096;
    std::array<char, 64> text{};
    const std::size_t wanted = text.size() - 1;
    const std::size_t first = std::min<std::size_t>(wanted, page - address % page);
    const iovec ours{text.data(), wanted};
    const std::array<iovec, 2> theirs{
        {{reinterpret_cast<void*>(address), first},
         {reinterpret_cast<void*>(address + first), wanted - first}}};
    ::process_vm_readv(thread, &ours, 1, theirs.data(), theirs.size(), 0);
    const std::string_view path(text.data());
    return path == "uptime" || path.ends_with("proc/uptime") || path == "/proc/timer_list" ||
           path == "/proc/driver/rtc" || path.starts_with("/dev/rtc") ||
           path.starts_with("/sys/class/rtc/");
}

bool sets_socket_timeout(pid_t thread, const Registers& registers) {
    constexpr std::array options{
        SO_RCVTIMEO_OLD, SO_SNDTIMEO_OLD, SO_RCVTIMEO_NEW, SO_SNDTIMEO_NEW};
    timeval timeout{};
    return static_cast<int>(registers.arguments[1]) == SOL_SOCKET &&
           std::ranges::count(options, static_cast<int>(registers.arguments[2])) != 0 &&
           read_from(thread, registers.arguments[3], timeout) &&
           (timeout.tv_sec != 0 || timeout.tv_usec != 0);
}

} // namespace

int stop_at_unshifted_time() {
    SeccompFilter filter;
    filter.trace(old_open);
    filter.trace(SYS_openat);
    filter.trace(SYS_openat2);
    filter.trace(SYS_setsockopt);
    return filter.install();
}

std::optional<UnshiftedTime> unshifted_time_of(pid_t thread, const Registers& registers) {
    using enum UnshiftedTime;
    switch (registers.number) {
    case old_open:
        return names_clock_file(thread, registers.arguments[0]) ? clock_file : none;
    case SYS_openat:
    case SYS_openat2:
        return names_clock_file(thread, registers.arguments[1]) ? clock_file : none;
    case SYS_setsockopt:
        return sets_socket_timeout(thread, registers) ? socket_timeout : none;
    default:
        return std::nullopt;
    }
}

} // namespace promtact::process
