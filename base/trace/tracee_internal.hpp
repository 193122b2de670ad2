// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The memory and the calls of a thread that is stopped under ptrace.
#pragma once

#include <cstdint>

#include <sys/syscall.h>
#include <sys/types.h>

#include <promtact/trace/registers.hpp>
#include <promtact/trace/tracee.hpp>

namespace promtact::process {

/// Calls that arm64 lacks. There they get numbers that no call has.
enum OldCall : std::uint32_t {
#if defined(__x86_64__)
    old_alarm = SYS_alarm,
    old_epoll_wait = SYS_epoll_wait,
    old_poll = SYS_poll,
    old_select = SYS_select,
    old_time = SYS_time,
#else
    old_alarm = 1U << 29,
    old_epoll_wait,
    old_poll,
    old_select,
    old_time,
#endif
};

using trace::read_from;
using trace::write_to;

} // namespace promtact::process
