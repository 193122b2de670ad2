// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The memory and the calls of a thread that is stopped under ptrace.
#pragma once

#include <cstdint>

#include <sys/syscall.h>
#include <sys/uio.h>

#include <promtact/base/registers.hpp>

namespace promtact::process {

/// Calls that arm64 lacks. There they get numbers that no call has.
enum OldCall : std::uint32_t {
#if defined(__x86_64__)
    old_access = SYS_access,
    old_alarm = SYS_alarm,
    old_epoll_wait = SYS_epoll_wait,
    old_lstat = SYS_lstat,
    old_open = SYS_open,
    old_poll = SYS_poll,
    old_readlink = SYS_readlink,
    old_select = SYS_select,
    old_stat = SYS_stat,
    old_time = SYS_time,
#else
    old_access = 1U << 29,
    old_alarm,
    old_epoll_wait,
    old_lstat,
    old_open,
    old_poll,
    old_readlink,
    old_select,
    old_stat,
    old_time,
#endif
};

template <class T>
bool read_from(pid_t thread, std::uint64_t address, T& value) {
    const iovec ours{&value, sizeof value};
    const iovec theirs{reinterpret_cast<void*>(address), sizeof value};
    return ::process_vm_readv(thread, &ours, 1, &theirs, 1, 0) == sizeof value;
}

template <class T>
bool write_to(pid_t thread, std::uint64_t address, T value) {
    const iovec ours{&value, sizeof value};
    const iovec theirs{reinterpret_cast<void*>(address), sizeof value};
    return ::process_vm_writev(thread, &ours, 1, &theirs, 1, 0) == sizeof value;
}

} // namespace promtact::process
