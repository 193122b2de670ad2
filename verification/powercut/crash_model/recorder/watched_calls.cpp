// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "watched_calls_internal.hpp"

namespace promtact::crash_model {
namespace {

using trace::argument_has;
using trace::argument_is;

struct SystemCall {
    std::uint32_t arch;
    std::uint32_t number;
    Watched what;
    trace::ArgumentTest test{};
};

constexpr std::uint32_t native = trace::native_architecture;
constexpr std::uint32_t compat = trace::compat_architecture;

constexpr trace::ArgumentTest shared_file{
    .index = 3, .value = MAP_SHARED, .same = MAP_SHARED | MAP_ANONYMOUS};
// <linux/fs.h> conflicts with <sys/mount.h>.
constexpr std::uint32_t ficlone = _IOW(0x94, 9, int);
constexpr std::uint32_t ficlonerange = _IOC(_IOC_WRITE, 0x94, 13, 32);
constexpr std::uint32_t fs_ioc_fiemap = _IOC(_IOC_READ | _IOC_WRITE, 'f', 11, 32);
constexpr std::uint32_t statx_dioalign = 0x2000;

constexpr auto watched = std::to_array<SystemCall>({
    {native, SYS_sync, Watched::sync},
    {native, SYS_syncfs, Watched::syncfs},
    {native, SYS_msync, Watched::msync},
    {native, SYS_sync_file_range, Watched::sync_file_range},
    {native, SYS_fallocate, Watched::fallocate},
    {native, SYS_fsync, Watched::fsync},
    {native, SYS_fdatasync, Watched::fsync},
    {native, SYS_mmap, Watched::mmap, shared_file},
    {native, SYS_truncate, Watched::truncate},
    {native, SYS_ftruncate, Watched::truncate},
    {native, SYS_ioctl, Watched::reflink, argument_is(1, ficlone)},
    {native, SYS_ioctl, Watched::reflink, argument_is(1, ficlonerange)},
    {native, SYS_ioctl, Watched::fiemap, argument_is(1, fs_ioc_fiemap)},
    {native, SYS_rt_sigaction, Watched::sigaction},
    {native, SYS_ptrace, Watched::ptrace, argument_is(0, PTRACE_TRACEME)},
    {native, SYS_ptrace, Watched::ptrace, argument_is(0, PTRACE_ATTACH)},
    {native, SYS_ptrace, Watched::ptrace, argument_is(0, PTRACE_SEIZE)},
    {native, SYS_io_setup, Watched::async_setup},
    {native, SYS_io_uring_setup, Watched::async_setup},
    {native, SYS_seccomp, Watched::listener, argument_has(1, SECCOMP_FILTER_FLAG_NEW_LISTENER)},
    {native, SYS_preadv2, Watched::no_wait, argument_has(5, RWF_NOWAIT)},
    {native, SYS_pwritev2, Watched::no_wait, argument_has(5, RWF_NOWAIT)},
    {native, SYS_statx, Watched::direct_alignment, argument_has(3, statx_dioalign)},
    {native, SYS_read, Watched::read},
    {native, SYS_pread64, Watched::read},
    {native, SYS_readv, Watched::read},
    {native, SYS_preadv, Watched::read},
    {native, SYS_preadv2, Watched::read},
#ifdef SYS_open
    {native, SYS_open, Watched::tmpfile, argument_has(1, O_TMPFILE)},
    {native, SYS_open, Watched::open},
#endif
    {native, SYS_openat, Watched::tmpfile, argument_has(2, O_TMPFILE)},
    {native, SYS_openat, Watched::open},
    {native, SYS_openat2, Watched::open},
    {native, SYS_close, Watched::close},
    {native, SYS_write, Watched::output, argument_is(0, 1)},
    {native, SYS_writev, Watched::output, argument_is(0, 1)},
    {compat, 36, Watched::sync},
    {compat, compat == AUDIT_ARCH_I386 ? 344 : 373, Watched::syncfs},
    {compat, 144, Watched::msync_32},
    {compat, 192, Watched::mmap, shared_file},
    {compat, 174, Watched::sigaction},
    {compat, compat == AUDIT_ARCH_I386 ? 245 : 243, Watched::async_setup},
    {compat, SYS_io_uring_setup, Watched::async_setup},
});

bool is_needed(Watched what, const RecordOptions& options) {
    if (what == Watched::fsync) return options.races;
    if (what == Watched::output) return options.races && options.orders_stores;
    if (what == Watched::read) return options.accesses || options.error.by_call;
    if (what == Watched::open) return options.accesses || options.error.call == Call::open;
    if (what == Watched::close) return options.accesses || options.error.call == Call::close;
    return options.orders_stores || (what != Watched::mmap && what != Watched::truncate);
}

} // namespace

int install_listener(const trace::SeccompProgram& filter) noexcept {
    const unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    const int listener = filter.install_with(flags | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV);
    return listener < 0 && errno == EINVAL ? filter.install_with(flags) : listener; // before 5.19
}

bool can_watch_calls() {
    std::uint32_t action = SECCOMP_RET_USER_NOTIF;
    return native != 0 && ::syscall(SYS_seccomp, SECCOMP_GET_ACTION_AVAIL, 0, &action) == 0;
}

trace::SeccompProgram watch_calls(const RecordOptions& options) {
    trace::SeccompFilter filter(SECCOMP_RET_USER_NOTIF);
    for (const SystemCall& call : watched) {
        filter.architecture = call.arch;
        if (call.what == Watched::sigaction) {
            filter.trace(call.number, {trace::argument_not_null(1)});
        } else if (is_needed(call.what, options)) { // each crash state compiles the filter anew
            filter.trace(call.number, {call.test});
        }
    }
    return filter.compile();
}

trace::SeccompProgram watch_numbers(std::span<const int> calls) {
    trace::SeccompFilter filter(SECCOMP_RET_USER_NOTIF);
    for (const int number : calls)
        filter.trace(static_cast<std::uint32_t>(number));
    return filter.compile();
}

std::optional<Watched> watched_as(const seccomp_data& call) {
    for (const SystemCall& one : watched) {
        if (one.arch == call.arch && one.number == static_cast<std::uint32_t>(call.nr) &&
            one.test.holds(call.args[one.test.index])) {
            return one.what;
        }
    }
    return std::nullopt;
}

} // namespace promtact::crash_model
