// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string>

#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>

#include "unshifted_time_internal.hpp"

namespace promtact::process {
namespace {

bool names_clock_file(pid_t thread, std::uint64_t address) {
    const std::string path = trace::read_path(thread, address).value_or("");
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

bool opens_to_read(const trace::SystemCall& call) {
    return call.kind == trace::CallKind::open && (call.flags >= 0 || call.number == SYS_openat2);
}

void trace_unshifted_time(trace::SeccompFilter& filter) {
    for (const trace::SystemCall& call : trace::system_calls())
        if (opens_to_read(call)) filter.trace(call.number);
    filter.trace(SYS_setsockopt);
}

std::optional<UnshiftedTime> unshifted_time_of(pid_t thread, const Registers& registers) {
    using enum UnshiftedTime;
    if (registers.number == SYS_setsockopt)
        return sets_socket_timeout(thread, registers) ? socket_timeout : none;
    const trace::SystemCall* const call = trace::find_system_call(registers.number);
    if (call == nullptr || !opens_to_read(*call)) return std::nullopt;
    const std::uint64_t path = registers.arguments[static_cast<std::size_t>(call->file.path)];
    return names_clock_file(thread, path) ? clock_file : none;
}

} // namespace promtact::process
